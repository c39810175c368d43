package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// runWithOrigin lets time pass in which all traces lead to a service.
func (f *fleet) runWithOrigin(service string, d time.Duration) {
	for range d / time.Second {
		all := map[int]episodes.Sighting{}
		for id := range f.watcher.state.Load().Inquiries() {
			all[id] = episodes.Sighting{Origins: []api.IncidentOrigin{{Service: service}}, Newest: f.now}
		}
		f.watcher.tracer.sightings = all
		f.second()
	}
}

// wantOrigins checks the origin of each episode, both as it is shown and as it is stored.
func (f *fleet) wantOrigins(services ...string) []api.IncidentEpisode {
	f.t.Helper()
	in := f.only(len(services))
	for _, shown := range []api.Incident{in, f.watcher.show(f.watcher.history.Get(in.ID).Record)} {
		for i, service := range services {
			e := shown.Episodes[i]
			if service != "" {
				f.want(e.Sentence(clock), "Root cause in "+service)
			} else if len(e.Origins) > 0 {
				f.t.Errorf("got %+v; want no origin", e.Origins)
			}
		}
	}
	return in.Episodes
}

func (f *fleet) failInPayments() *route {
	r := f.route("/orders", 10)
	f.run(time.Minute)
	r.fail = f.share(1, status(500))
	f.run(30 * time.Second)
	f.wantOrigins("")
	f.runWithOrigin("payments", 30*time.Second)
	if e := f.wantOrigins("payments")[0]; !e.Announced.IsZero() {
		f.t.Error("the first origin is announced as an episode")
	}
	return r
}

func TestOrigins(t *testing.T) {
	scene(t, "only one that lasts begins an episode", func(f *fleet) {
		r := f.failInPayments()
		f.runWithOrigin("stock", 7*time.Second)
		f.runWithOrigin("payments", 20*time.Second)
		f.restart()
		f.run(30 * time.Second)
		f.wantOrigins("payments")
		f.runWithOrigin("stock", 40*time.Second)
		f.runWithOrigin("payments", 40*time.Second)
		r.fail = nil
		f.run(time.Minute)
		if e := f.wantOrigins("payments", "stock", "payments"); e[1].Announced.IsZero() || !e[2].Announced.IsZero() {
			f.t.Errorf("got %+v; want only the second episode announced", e)
		}
	})
	for _, want := range [][]string{{"payments"}, {"payments", "stock"}} {
		last := want[len(want)-1]
		scene(t, "the symptom returns from "+last, func(f *fleet) {
			r := f.failInPayments()
			r.fail = nil
			f.run(2 * time.Minute)
			first := f.wantOrigins("payments")[0]
			r.fail = f.share(1, status(500))
			f.run(30 * time.Second)
			f.wantOrigins("")
			f.runWithOrigin(last, 30*time.Second)
			if e := f.wantOrigins(want...); len(e) > 1 && (!e[0].Until.Equal(first.Until) || e[0].Failed != first.Failed || e[1].Announced.IsZero()) {
				f.t.Errorf("got %+v; want %+v and an announced episode", e, first)
			}
		})
	}
	scene(t, "the origin of the next fault is not that of the first", func(f *fleet) {
		r := f.route("/orders", 10)
		f.run(time.Minute)
		r.fail = f.share(1, noConnection)
		f.run(90 * time.Second)
		r.fail = f.share(1, status(500))
		f.run(20 * time.Second)
		f.runWithOrigin("payments", 2*time.Minute)
		f.wantOrigins("", "payments")
	})
	scene(t, "a follower has the leader's", func(f *fleet) {
		f.failInPayments()
		f.follows = true
		f.watcher.state.Store(new(episodes.State))
		f.watcher.tracer.sightings = nil
		f.run(2 * harm.Tick)
		f.wantOrigins("payments")
	})
}
