//go:build slow

package incident

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	reference "github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// TestLateTelemetryIsNoStop watches the real live activity. Exports are delayed from the second
// minute on, and the traffic really stops in the sixth.
func TestLateTelemetryIsNoStop(t *testing.T) {
	if testing.Short() {
		t.Skip("it checks values, and is too slow under the race detector")
	}
	metrics.NewSet().NewSummary("first") // The first one starts a goroutine without end, which must not be in a bubble.
	const trouble, stop = 2 * time.Minute, 6 * time.Minute
	during := func(at time.Duration) bool { return at > trouble && at < trouble+2*time.Minute }
	for name, delay := range map[string]func(at time.Duration) time.Duration{
		"the manager is behind until after the stop": func(at time.Duration) time.Duration {
			return max(0, min((at-trouble)/2, time.Minute, (stop+2*time.Minute-at)/2))
		},
		"new exports overtake the spools": func(at time.Duration) time.Duration {
			if during(at) {
				return trouble + 140*time.Second - at + (at-trouble)/4
			}
			return 0
		},
		"exports are lost": func(at time.Duration) time.Duration {
			if during(at) {
				return time.Hour
			}
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				w, sim := watchReference(t, stop, func() time.Duration { return delay(time.Since(begin)) })
				go func() { _, _ = sim.Run(t.Context(), stop+time.Minute) }()
				stopped := func(in api.Incident) bool { return in.Kind == api.IncidentNoTraffic }
				for !slices.ContainsFunc(w.Current(), stopped) && time.Since(begin) < stop+3*time.Minute {
					time.Sleep(harm.Tick)
				}
				if at := time.Since(begin); at < stop || at >= stop+3*time.Minute {
					t.Errorf("got %+v after %v; want a stop of the traffic soon after %v", w.Current(), at, stop)
				}
			})
		})
	}
}

// watchReference returns a Watcher of the small reference fleet, whose traffic ends after a time.
func watchReference(t *testing.T, length time.Duration, delay func() time.Duration) (*Watcher, *reference.Simulation) {
	var w *Watcher
	store, err := tsmetrics.Open(tsmetrics.Options{Dir: t.TempDir(), History: 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	live, err := activity.Open(store, activity.Options{Observe: func(x *tally.Export) { w.Observe(x) }})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	o := newFleet(t, 1, 0).watcher.o
	o.Incomplete, o.Metrics = live.IncompleteSince, metrics.NewSet()
	w, err = Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	running.Go(func() { _ = store.Run(t.Context()) })
	running.Go(func() { _ = live.Run(t.Context()) })
	running.Go(func() { _ = w.Run(t.Context(), noStatus) })
	f := reference.New(1, reference.Small)
	f.Disturb = func(r *reference.Request) bool { return r.At < length }
	sim, err := f.Simulate(reference.Options{Sink: otlp.SinkFuncs{Metrics: func(_ context.Context, from binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
		body, err := m.AppendRequest(nil)
		time.AfterFunc(delay(), func() {
			var m wire.Metrics
			if err := m.Read(body, wire.Limits{Elements: 1 << 30, Attributes: 1 << 30, Depth: 100}); err == nil {
				_, _, _ = store.WriteMetrics(t.Context(), from, &m) // It fails only after the test.
			}
		})
		return otlp.Result{}, err
	}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sim.Close() })
	return w, sim
}
