package objectives

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

// A lab is one worker and its manager, from midnight on.
type lab struct {
	*Service
	t         *testing.T
	store     consumers.Options
	counter   *usage.Counter
	objective usage.Endpoint
	incidents []api.Incident
	rollouts  []api.Rollout
}

func inLab(t *testing.T, retention time.Duration, play func(*lab)) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{
			t: t, counter: usage.NewObjectiveCounter(), store: consumers.Options{Dir: t.TempDir(), Retention: retention, Log: slog.New(slog.DiscardHandler)},
			objective: usage.Endpoint{Revision: 1, Objective: usage.Objective{Target: 99.9, Window: 30 * day}},
		}
		l.counter.Declare([]*usage.Endpoint{&l.objective})
		l.restartAfter(0)
		defer func() { l.want(l.o.Store.Close(), nil) }()
		play(l)
	})
}

func (l *lab) want(got, want any) {
	l.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		l.t.Fatalf("got %v; want %v", got, want)
	}
}

// restartAfter also deletes what has expired.
func (l *lab) restartAfter(d time.Duration) {
	if l.Service != nil {
		l.want(l.o.Store.Close(), nil)
	}
	time.Sleep(d)
	s, err := consumers.Open(l.store)
	l.want(err, nil)
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Millisecond)
	defer cancel()
	control := statetest.Memory(l.t)
	defer control.Close()
	l.want(s.Run(ctx, control), nil)
	l.Service, err = Open(l.t.Context(), Options{
		State: control, Services: func() services.Directory { return nil },
		Store: s, Fleet: new(Fleet), Log: l.store.Log, Metrics: metrics.NewSet(), Rollouts: func(context.Context) ([]api.Rollout, error) { return l.rollouts, nil },
		Incidents: func(context.Context, time.Time, time.Time) ([]api.Incident, error) { return l.incidents, nil },
	})
	l.want(err, nil)
}

// serve plays some steps, and sends each report twice.
func (l *lab) serve(steps int, consumer string, good, failed int) {
	for range steps {
		for verdict, n := range map[int]int{usage.Good: good, usage.Failed: failed} {
			for range n {
				l.counter.Add(usage.Request{Consumer: consumer, Endpoint: &l.objective, Status: verdict, End: time.Now(), Took: -1})
			}
		}
		report := l.counter.Take()[0]
		for range 2 {
			l.want(l.o.Store.Write(binnacle.Origin{Group: "edge", Node: "gw"}, report), nil)
		}
		time.Sleep(usage.Step)
	}
}

func (l *lab) report() api.BudgetReport {
	r, err := l.Report(l.t.Context(), Query{ObjectiveID: api.ObjectiveID{Group: "edge", Name: api.ServiceObjective}, ByConsumer: true})
	l.want(err, nil)
	return r
}

func TestBudgetLastsForItsWindow(t *testing.T) {
	for retention, byConsumer := range map[time.Duration]string{consumers.DefaultRetention: "acme{500 1 0} {500 0 0} ", day: "", 0: ""} {
		inLab(t, retention, func(l *lab) {
			l.serve(1, "acme", 499, 1)
			l.restartAfter(30 * day)
			l.serve(1, "", 500, 0)
			r, got := l.report(), ""
			for _, c := range r.Consumers {
				got += fmt.Sprint(c.Consumer, c.ObjectiveCounts, " ")
			}
			l.want(got, byConsumer)
			l.want([]any{r.ObjectiveCounts, *r.Left, r.State, r.Unexplained, r.IncompleteSince.IsZero()}, "[{1000 1 0} 0 met 1 true]")
			l.restartAfter(day)
			l.want(l.report().ObjectiveCounts, "{500 0 0}")
			l.restartAfter(100 * day)
			l.want(fmt.Sprint(l.List(l.t.Context())), "[] <nil>")
		})
	}
}

func TestStates(t *testing.T) {
	inLab(t, day, func(l *lab) {
		f := func(steps, good, failed int, want api.ObjectiveState) {
			l.t.Helper()
			l.serve(steps, "", good, failed)
			l.want(l.report().State, want)
		}
		f(12, 0, 0, api.ObjectiveIdle)
		f(1, 0, 1, api.ObjectiveMissed)
		f(12, 99, 1, api.ObjectiveMissed)
		f(12, 95, 5, api.ObjectiveBurning)
		f(36, 0, 0, api.ObjectiveMissed)
		f(1, 0, 1, api.ObjectiveMissed) // One error does not light it again.
		l.want(l.report().Unreported, 0)

		l.restartAfter(time.Hour)
		l.want(l.refresh(l.t.Context()), nil)
		f(0, 0, 0, api.ObjectiveUnreported)
		l.counter.Take() // This report is lost.
		l.objective.Objective.Target = 90
		f(1, 0, 0, api.ObjectiveMet)
		l.want([]any{l.report().Unreported, l.report().IncompleteSince.IsZero()}, "[3610 false]")
		f(1, 0, 10, api.ObjectiveBurning)

		// The node goes on without objectives.
		for range 5 {
			time.Sleep(usage.Step)
			l.o.Fleet.Observe("edge", "gw", time.Now(), false)
		}
		l.want(l.report().UncountedNodes, 1)
		l.want(l.refresh(l.t.Context()), nil)
		l.restartAfter(0)
		l.want(fmt.Sprint(l.List(l.t.Context())), "[] <nil>")
		f(1, 0, 0, api.ObjectiveBurning)
	})
}

func TestWhatSpentTheBudget(t *testing.T) {
	inLab(t, day, func(l *lab) {
		l.rollouts = []api.Rollout{{ID: "r2", State: api.RolloutFailed, Group: "edge", To: 2, Started: time.Now(), Ended: time.Now().Add(time.Minute)}}
		l.serve(1, "", 10, 1) // by the old revision
		l.objective.Revision = 2
		l.serve(1, "", 10, 2)
		l.serve(6, "", 10, 0)
		in := api.Incident{Kind: api.IncidentFailing, Rollout: "r2", Groups: []binnacle.Group{"edge"}, Since: time.Now(), Until: time.Now().Add(1000 * time.Second)}
		l.incidents = []api.Incident{in, in, in}
		l.incidents[1].Reason, l.incidents[2].Groups = "token_expired", []binnacle.Group{"shop"}
		l.serve(100, "", 0, 1)
		l.restartAfter(20 * day)
		l.serve(1, "", 10, 4)
		r := l.report()
		l.want([]any{len(r.Incidents), r.Incidents[0].Bad, r.Rollouts[0].Bad, r.Unexplained}, "[1 100 102 5]")
	})
}

func TestARolloutThatFailsDuringAnOutage(t *testing.T) {
	for failed, charged := range map[int]int{10: 0, 100: 1} {
		inLab(t, day, func(l *lab) {
			l.incidents = []api.Incident{{Kind: api.IncidentFailing, Groups: []binnacle.Group{"edge"}, Since: time.Now()}}
			l.serve(3, "", 100, 10)
			l.objective.Revision = 2
			l.rollouts = []api.Rollout{{ID: "r2", State: api.RolloutFailed, Group: "edge", To: 2, Started: time.Now(), Ended: time.Now().Add(time.Minute)}}
			l.serve(2, "", 110-failed, failed)
			l.want(len(l.report().Rollouts), charged)
		})
	}
}

// TestOneOutageHasOneSize has 300 failures after a rollout, and others beside them.
func TestOneOutageHasOneSize(t *testing.T) {
	f := func(failedBefore int, named string, lasts bool, want string) {
		inLab(t, day, func(l *lab) {
			l.serve(1, "", 10, failedBefore)
			l.objective.Revision = 2
			l.rollouts = []api.Rollout{{ID: "r2", State: api.RolloutCompleted, Group: "edge", To: 2, Started: time.Now(), Ended: time.Now()}}
			l.serve(3, "", 10, 2)
			l.incidents = []api.Incident{{Kind: api.IncidentFailing, Groups: []binnacle.Group{"edge"}, Since: time.Now(), Requests: 300, Rollout: named}}
			l.serve(3, "", 10, 102)
			if !lasts {
				l.incidents[0].Until = time.Now()
			}
			r, rollouts := l.report(), []uint64{}
			for _, e := range r.Rollouts {
				rollouts = append(rollouts, e.Bad)
			}
			l.want([]any{r.Incidents[0].Bad, r.Incidents[0].Estimated, r.Unexplained}, []any{300, true, 12 + failedBefore})
			l.want(rollouts, want)
		})
	}
	f(2, "r2", true, "[300]")
	f(2, "", true, "[]")
	f(2, "r2", false, "[]") // It ended by itself.
	f(50, "r2", true, "[]") // The old revision failed too.
}
