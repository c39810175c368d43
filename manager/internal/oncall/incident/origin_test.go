package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// runWithOrigin lets time pass in which all traces lead to a service.
func (f *fleet) runWithOrigin(service string, d time.Duration) {
	for range d / time.Second {
		inquiries, all := map[*episode]evidence.Inquiry{}, map[*episode]sighting{}
		for _, in := range f.watcher.incidents {
			in.inquire(inquiries)
		}
		for e := range inquiries {
			all[e] = sighting{origins: []api.IncidentOrigin{{Service: service}}, newest: f.now}
		}
		f.watcher.sightings.Store(&all)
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
				f.want(e.Sentence(clock), "The errors beg[ia]n in "+service)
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
		f.runWithOrigin("stock", rivalAfter/2)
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
		f.watcher.incidents[0].episodes[0].SetOrigins(nil)
		f.watcher.sightings.Store(new(map[*episode]sighting))
		f.run(2 * harm.Tick)
		f.wantOrigins("payments")
	})
}

func TestIncompleteResponsesAreSelectedByTheirCall(t *testing.T) {
	harmOf := func(call tally.Key) evidence.Harm {
		var f harm.Finding
		f.Symptom = harm.SymptomOf(tally.Key{Reason: reason.Incomplete, Status: 200}, call)
		f.Endpoints = []harm.Hit{{}}
		h, _ := harmAt(&f, 0)
		return h
	}
	if h := harmOf(tally.Key{Reason: reason.ConnectionRefused}); !h.NoCallStatus {
		t.Errorf("got %+v; want calls without a status", h)
	}
	if h := harmOf(tally.Key{Reason: reason.BackendStatus, Status: 503}); h.CallStatus != 503 || h.NoCallStatus {
		t.Errorf("got %+v; want calls with status 503", h)
	}
}
