//go:build slow

package score

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// The ways in which requests reach the Watcher.
const (
	viaReal   = "real"
	viaDirect = "direct"
	viaStock  = "stock"
)

// watch plays w to a Watcher, and returns what that has shown.
func watch(t *testing.T, w *world, via string) (seen []*episode) {
	metrics.NewSet().NewSummary("first") // The first one starts a goroutine without end, which must not be in a bubble.
	synctest.Test(t, func(t *testing.T) {
		w.begin = time.Now().Add(2 * interval) // The nodes start first.
		var watcher *incident.Watcher
		o := watcherOptions(t, w)
		if w.history != nil {
			o.Traffic = w.history
		}
		if w.rollouts == nil {
			o.Endpoints = nil
		}
		o.Incomplete = func(binnacle.Group) time.Time { return time.Time{} }
		var store *tsmetrics.Store
		var loops []func(context.Context) error
		if via == viaReal {
			store = openStore(t)
			live := openActivity(t, w, store, func(x *tally.Export) { watcher.Observe(x) })
			o.Incomplete = live.IncompleteSince
			o.Traffic = storedTraffic{traffic.Embedded{Store: store}, live}
			loops = append(loops, store.Run, live.Run)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		watcher, err := incident.Open(ctx, o)
		if err != nil {
			t.Fatal(err)
		}
		watch := func(ctx context.Context) error {
			return watcher.Run(ctx, func(context.Context) ([]api.Trouble, []api.Alert) { return nil, nil })
		}
		for _, run := range append(loops, watch) {
			running.Go(func() { _ = run(ctx) })
		}
		running.Go(func() { seen = follow(w, watcher.Current) })
		if via == viaReal {
			playReal(t, w, store, watcher)
		} else {
			playDirect(t, w, watcher)
		}
	})
	return seen
}

func watcherOptions(t *testing.T, w *world) incident.Options {
	quiet := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	log, err := events.Open(t.Context(), events.Options{Store: statetest.Memory(t), Log: quiet})
	if err != nil {
		t.Fatal(err)
	}
	yes := func() bool { return true }
	return incident.Options{
		Store: statetest.Memory(t), Events: log, Ready: yes, Leads: yes, CutOff: func() bool { return false }, Changed: func(bool) {}, Log: quiet, Metrics: metrics.NewSet(),
		Names: func() wording.Names { return wording.Names{} },
		Endpoints: func(_ context.Context, _ binnacle.Group, revision binnacle.Revision) (list []api.Endpoint, _ error) {
			for _, e := range w.Endpoints {
				if !slices.ContainsFunc(w.faults, func(f *fault) bool { return f.revision == revision && f.endpoint == e }) {
					list = append(list, api.Endpoint{Method: e.Method, Path: e.Route})
				}
			}
			return list, nil
		},
		Rollouts: func(context.Context) ([]api.Rollout, error) { return w.recentRollouts(), nil },
		Secret:   []byte("score"), Erased: func(string, time.Time) bool { return false },
	}
}

// storedTraffic is what a manager gives its Watcher to read.
type storedTraffic struct {
	traffic.Embedded
	tally.Progress
}

func openStore(t *testing.T) *tsmetrics.Store {
	store, err := tsmetrics.Open(tsmetrics.Options{Dir: t.TempDir(), History: 400 * 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store
}

func openActivity(t *testing.T, w *world, store *tsmetrics.Store, observe func(*tally.Export)) *activity.Aggregator {
	live, err := activity.Open(store, activity.Options{
		Observe:  observe,
		Expected: func(id binnacle.NodeID) bool { return slices.Contains(w.Nodes[:w.size.Nodes], id) }, // Spare nodes leave in order.
	})
	if err != nil {
		t.Fatal(err)
	}
	return live
}

// playReal sends the requests through the workers' instruments, OTLP, the store of traffic and the activity.
func playReal(t *testing.T, w *world, store *tsmetrics.Store, to observer) {
	sim, err := w.Simulate(fleet.Options{Usage: to.ObserveUsage, Sink: otlp.SinkFuncs{
		Metrics: func(ctx context.Context, from binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
			rejected, message, err := store.WriteMetrics(ctx, from, m)
			return otlp.Result{Rejected: rejected, Message: message}, err
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(w.begin))
	var stepping sync.WaitGroup
	var stepErr error
	stepping.Go(func() {
		for _, s := range w.steps {
			if s.at >= w.length || stepErr != nil {
				return
			}
			time.Sleep(time.Until(w.begin.Add(s.at)))
			switch {
			case s.stop:
				stepErr = sim.Stop(t.Context(), s.node)
			case s.revision != 0:
				stepErr = sim.Apply(t.Context(), s.node, s.revision)
			default:
				stepErr = sim.Restart(t.Context(), s.node)
			}
		}
	})
	_, err = sim.Run(t.Context(), w.length)
	stepping.Wait()
	if err := errors.Join(err, stepErr, sim.Close()); err != nil {
		t.Fatal(err)
	}
}

// follow looks at the first screen after each verdict, and returns its episodes in the order of their start.
func follow(w *world, current func() []api.Incident) (all []*episode) {
	open, known := map[identity]*episode{}, map[string]identity{}
	for at := time.Second / 4; at < w.length; at += look {
		time.Sleep(time.Until(w.begin.Add(at)))
		list := current()
		maps.DeleteFunc(known, func(key string, _ identity) bool {
			return !slices.ContainsFunc(list, func(in api.Incident) bool { return in.Key == key })
		})
		for _, in := range list {
			if !in.Until.IsZero() || in.Severity != api.Warning && in.Severity != api.Critical {
				continue
			}
			id := cmp.Or(known[in.Key], identity{in.Key, in.Since.UnixNano()}) // its start can be corrected
			known[in.Key] = id
			e := open[id]
			if e == nil || e.to < at-look {
				e = &episode{identity: id, span: span{from: at}}
				open[id], all = e, append(all, e)
			}
			if n := len(e.shown); n > 0 && e.shown[n-1].Requests == in.Requests && e.shown[n-1].Severity == in.Severity && slices.Equal(e.shown[n-1].Summary, in.Summary) {
				e.shown = append(e.shown, e.shown[n-1])
			} else {
				e.shown = append(e.shown, new(in))
			}
			e.to, e.critical = at, e.critical || in.Severity == api.Critical
		}
	}
	return all
}
