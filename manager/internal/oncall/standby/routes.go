package standby

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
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

// run ends the silence for each awaited group that reports, and altogether once all do.
func (s *Standby) run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.records.Run(ctx) })
	lastMissed := map[binnacle.Group]time.Time{}
	for len(s.record().Awaited) > 0 && sleep.ToTick(ctx, checkEvery) == nil {
		missing := s.missing()
		for _, g := range missing {
			lastMissed[g] = time.Now()
		}
		awaited := s.record().Awaited
		reporting := slices.DeleteFunc(slices.Clone(awaited), func(g binnacle.Group) bool {
			hasSettled := lastMissed[g].Before(s.opened.Add(alertsAfter)) || time.Since(lastMissed[g]) >= settle
			return slices.Contains(missing, g) || !hasSettled
		})
		if !s.o.State.Leads() {
			continue
		}
		err := s.hear(ctx, reporting)
		if err == nil && len(reporting) == len(awaited) {
			err = s.end(ctx, "manager", "all services of the backup report to it")
		}
		if err != nil && ctx.Err() == nil {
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
