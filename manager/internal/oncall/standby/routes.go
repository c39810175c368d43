package standby

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

const (
	// troubleKey is that of the line in the status.
	troubleKey = "restore/silent"
	checkEvery = time.Second
	// The wait for a gateway raises alerts after alertsAfter at the earliest. They end within settle of its report.
	alertsAfter, settle = time.Minute, 30 * time.Second
)

// Feature declares the route, the loop and the warning.
func (s *Standby) Feature() feature.Feature {
	return feature.Feature{Name: "standby", Run: s.run, Attention: s.attention, Routes: []feature.Route{{
		Pattern: "POST /v1/restore/confirm", Role: access.Admin, Urgent: true,
		ID: "confirmRestore", Tag: "managers", Summary: "Let a restored manager send alerts and heartbeats", Command: "restore confirm",
		Handler: feature.Done(func(r *http.Request) error {
			return s.end(r.Context(), feature.Caller(r.Context()).Name, "an admin has confirmed that the original is gone")
		}),
	}}}
}

// run ends the silence once all awaited groups report.
func (s *Standby) run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.records.Run(ctx) })
	lastMissed := s.opened
	for len(s.record().Awaited) > 0 && sleep.ToTick(ctx, checkEvery) == nil {
		if len(s.missing()) > 0 {
			lastMissed = time.Now()
			continue
		}
		hasSettled := lastMissed.Sub(s.opened) < alertsAfter || time.Since(lastMissed) >= settle
		if !hasSettled || !s.o.State.Leads() {
			continue
		}
		if err := s.end(ctx, "manager", "all services of the backup report to it"); err != nil && ctx.Err() == nil {
			s.o.Log.Warn("could not end the silence of the restored manager; will retry", "err", err)
		}
	}
	return nil
}

func (s *Standby) attention([]api.Node) []api.Trouble {
	text := s.Explain()
	if text == "" {
		return nil
	}
	return []api.Trouble{{Key: troubleKey, Severity: api.Warning, Subject: "This manager", Text: text, Link: "/receivers"}}
}

// IsAbout reports whether an alert is that of the silence. It outlasts the silence for a moment, and is then no news.
func IsAbout(a api.Alert) bool { return a.Labels["trouble"] == troubleKey }
