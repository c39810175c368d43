package incident

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// skip lets time pass without any report.
func (f *fleet) skip(d time.Duration) {
	f.now = f.now.Add(d)
	for _, n := range f.nodes {
		n.exported, n.next = n.exported.Add(d), n.next.Add(d)
	}
}

func TestWhatRecursIsQuiet(t *testing.T) {
	slowly := func(_ *fleet, r *route, last bool) {
		r.latency = time.Second
		if last {
			r.latency = 8 * time.Second
		}
	}
	const none, warning, critical = "", api.Warning, api.Critical
	for _, tt := range []struct {
		name   string
		every  time.Duration
		change func(f *fleet, r *route, last bool)
		want   []api.Severity
	}{
		{"an hourly job, at last worse", time.Hour, slowly, []api.Severity{warning, warning, none, warning}},
		{"a nightly job, at last worse", harm.Day, slowly, []api.Severity{warning, none, none, warning}},
		{"closing time", harm.Day, func(_ *fleet, r *route, _ bool) { r.rate = 0 }, []api.Severity{warning, none, none}},
		{"failures", time.Hour, func(f *fleet, r *route, _ bool) { r.fail = f.share(1, noConnection) }, []api.Severity{critical, critical, critical}},
	} {
		f := newFleet(t, 1, 1)
		r := f.route("/a", 7)
		usual := *r
		var got []api.Severity
		for i := range tt.want {
			f.run(5 * time.Minute)
			tt.change(f, r, i == len(tt.want)-1)
			got = append(got, f.worst(2*time.Minute))
			*r = usual
			f.run(time.Minute)
			f.skip(tt.every - 8*time.Minute)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q; want %q", tt.name, got, tt.want)
		}
	}
}

// The manager has seen nothing, and has only the stored traffic of two days.
func TestUsualComesFromTheStore(t *testing.T) {
	for want, change := range map[string]func(*fleet, *route){
		"slow":        func(_ *fleet, r *route) { r.latency = 2 * time.Second },
		"refused":     func(f *fleet, r *route) { r.fail = f.share(1, status(403)) },
		"no requests": func(_ *fleet, r *route) { r.rate = 0 },
	} {
		f := newFleet(t, 1, 1)
		r := f.route("/a", 2)
		f.stop()
		for range 2 {
			f.run(time.Hour)
			f.skip(harm.Day - time.Hour)
		}
		f.dir = t.TempDir()
		change(f, r)
		f.restart()
		f.run(time.Minute)
		f.want(strings.Join(f.lines(), "\n"), want)
	}
}

func TestDeclaredLevelIsUsual(t *testing.T) {
	for name, change := range map[string]func(*fleet, []*route){
		"slower":  func(_ *fleet, r []*route) { r[0].latency = time.Second },
		"retired": func(f *fleet, r []*route) { r[0].fail = f.share(1, status(410)) },
		"flaky":   func(f *fleet, r []*route) { r[0].fail = f.share(0.25, status(503)) },
		"less":    func(_ *fleet, r []*route) { setRates(r, 1) },
	} {
		scene(t, name, func(f *fleet) {
			routes := f.manyRoutes(2, 6)
			declare := func() error {
				return f.watcher.history.DeclareUsual(t.Context(), f.history()[0].ID, 0, api.TimelineEntry{Time: f.now})
			}
			f.hold(0, 3*time.Minute)
			change(f, routes)
			f.run(time.Minute)
			if err := declare(); err != nil {
				f.t.Fatal(err)
			}
			f.await(0, 3*harm.Tick)
			f.hold(0, 3*time.Minute)
			f.restart()
			f.hold(0, 3*time.Minute)
			if f.only(1).UsualSince.IsZero() {
				f.t.Error("the incident looks like a recovery")
			}
			failAll(routes, f.share(1, status(503)))()
			if f.worst(time.Minute) != api.Critical || declare() == nil {
				f.t.Errorf("got %q; want an outage that cannot be declared usual", f.lines())
			}
		})
	}
}
