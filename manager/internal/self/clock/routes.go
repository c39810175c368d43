package clock

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/intake"
)

// API confirms the date, and reports wrong clocks.
type API struct {
	Date *Date
	// Gateways returns the clocks of the gateways, and Managers the members of the group.
	Gateways func() []intake.Clock
	Managers func() []api.Manager
	// AddGap notes a time whose traffic was stored at other times.
	AddGap func(tally.Gap) error
	Log    *slog.Logger
}

// Feature declares the route and the loop.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "clock", Run: a.run, Attention: a.attention, Routes: []feature.Route{{
		Pattern: "POST /v1/clock/confirm", Role: access.Admin,
		ID: "confirmClock", Tag: "managers", Summary: "Confirm the manager's date, so that old data expires again", Command: "clock confirm",
		Handler: feature.Done(func(*http.Request) error { return a.Date.Confirm() }),
	}}}
}

const (
	lookInterval = 2 * time.Second
	saveInterval = time.Minute
)

func (a API) run(ctx context.Context) error {
	var saved time.Time
	for {
		var err error
		for _, wrong := range a.Date.takeWrongTimes() {
			err = a.AddGap(tally.Gap{Since: wrong[0], Until: wrong[1], Cause: string(api.GapClock)})
		}
		if a.Date.Doubt() != 0 && (nodesAgree(a.Gateways()) || managersAgree(a.Managers())) {
			a.Log.Info("nodes or other managers have confirmed the date")
			err = a.Date.Confirm()
		}
		if time.Since(saved) >= saveInterval {
			saved = time.Now()
			err = errors.Join(err, a.Date.Save())
		}
		if err != nil {
			a.Log.Warn("could not record the state of the clock", "err", err)
		}
		if sleep.ToTick(ctx, lookInterval) != nil {
			return nil
		}
	}
}

// nodesAgree reports whether most nodes have the manager's time. Other senders prove no identity, and have no vote.
func nodesAgree(clocks []intake.Clock) bool {
	votes := 0
	for _, c := range clocks {
		switch {
		case !c.Managed:
		case c.Behind.Abs() <= tolerance:
			votes++
		default:
			votes--
		}
	}
	return votes > 0
}

// managersAgree reports whether another manager has this manager's time, and they are most of those that answer.
func managersAgree(managers []api.Manager) bool {
	i := slices.IndexFunc(managers, func(m api.Manager) bool { return m.Self })
	if i < 0 {
		return false
	}
	var answering, agreeing int
	for _, m := range managers {
		if !m.SilentSince.IsZero() || m.Version == "" {
			continue
		}
		answering++
		if math.Abs(m.Clock-managers[i].Clock) <= tolerance.Seconds() {
			agreeing++
		}
	}
	return agreeing > 1 && 2*agreeing > answering
}
