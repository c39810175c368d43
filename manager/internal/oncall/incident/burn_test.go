package incident

import (
	"fmt"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// budgets has two objectives in one state.
type budgets struct {
	state api.ObjectiveState
	since time.Time
}

func (b *budgets) Current() (all []api.Objective) {
	burn := api.Burn{ObjectiveCounts: api.ObjectiveCounts{Requests: 1000, Failed: 50}}
	for _, name := range []string{"GET /orders", api.ServiceObjective} {
		all = append(all, api.Objective{
			ObjectiveID: api.ObjectiveID{Group: simGroup, Name: name}, Target: 99.9, Latency: 0.5, State: b.state, BurningSince: b.since, LastHour: burn, LastMinutes: burn,
		})
	}
	return all
}

const burnPatience = 30 * time.Second

func TestABurnHidesNoLaterOutage(t *testing.T) {
	f := newFleet(t, 1, 2)
	r := f.route("/orders", 20)
	f.budgets = budgets{api.ObjectiveBurning, f.now}
	f.run(3 * time.Minute)
	r.fail = f.share(1, noConnection)
	f.await(2, time.Minute)
}

func TestABurnIsOneIncident(t *testing.T) {
	play := func(name string, want api.IncidentKind, scene func(*fleet, *route)) {
		simulate(t, name, func(f *fleet) {
			r := f.route("/orders", 20)
			f.run(3 * time.Minute)
			f.budgets = budgets{api.ObjectiveBurning, f.now}
			scene(f, r)
			f.budgets.state, r.fail, r.latency = api.ObjectiveMissed, nil, 20*time.Millisecond
			f.run(3 * time.Minute)
			got := ""
			for _, in := range f.history() {
				got += fmt.Sprintln(in.Kind, in.Severity, len(in.Objectives), in.Requests > 0, in.Until.IsZero())
			}
			f.want(got, "^"+string(want)+" critical 2 true false\n$")
		})
	}
	play("alone, through a restart, silence and a return", api.IncidentBurn, func(f *fleet, r *route) {
		r.fail = f.share(0.005, noConnection) // too few for the detector
		f.hold(0, burnPatience)
		f.await(1, 10*time.Second)
		f.restart()
		f.budgets.state = api.ObjectiveUnreported
		f.hold(1, 3*time.Minute)
		f.budgets.state = api.ObjectiveMissed
		f.await(0, time.Minute)
		f.budgets.state = api.ObjectiveBurning
		f.await(1, time.Minute)
	})
	play("outlasting an outage", api.IncidentFailing, func(f *fleet, r *route) {
		r.fail = f.share(1, noConnection)
		f.run(time.Minute)
		r.fail = nil
		f.await(0, time.Minute)
		f.restart()
		f.hold(0, 5*time.Minute)
	})
	play("before its cause is found", api.IncidentFailing, func(f *fleet, r *route) {
		f.run(burnPatience - 3*time.Second)
		r.fail = f.share(0.5, noConnection)
		f.await(1, time.Minute)
		f.hold(1, 2*time.Minute)
		f.want(f.history()[0].Key, "incident/burn/"+simGroup)
	})
	play("beside a warning", api.IncidentSlow, func(f *fleet, r *route) {
		r.latency = time.Second
		f.run(2 * time.Minute)
	})
}
