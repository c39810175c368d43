package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestAnIncidentIsRecordedOnceTheStateTakesWrites(t *testing.T) {
	for _, later := range []time.Duration{time.Minute, 2 * alerting.ReopenWithin} {
		t.Run(later.String(), func(t *testing.T) {
			f := newFleet(t, 1, 2)
			replica := statetest.Replicas(t, 1, 0)[0]
			f.store = replica.Store
			f.restart()
			orders := f.route("/orders", 5)
			f.hold(0, 2*time.Minute)

			replica.CutAfter(0, false)
			f.expectedErr = state.ErrNoQuorum
			var failed uint64
			orders.fail = counting(&failed, status(500))
			f.run(time.Minute)
			orders.fail = nil
			f.run(later)
			replica.Heal(false)
			f.expectedErr = nil
			f.run(time.Minute)

			list := f.history()
			if len(list) != 1 || list[0].Requests != failed {
				t.Fatalf("got the history %+v; want one incident with %d requests", list, failed)
			}
			f.want(list[0].Sentence(clock), `GET /orders failed \(10:0[12] to 10:03\)`)
		})
	}
}

func TestAnIncidentThatEndsOnAFullDiskSurvivesARestart(t *testing.T) {
	f := newFleet(t, 1, 2)
	disk := statetest.NewKillable(t)
	f.store = disk.Store
	f.restart()
	orders := f.route("/orders", 5)
	f.hold(0, 2*time.Minute)

	disk.FillDisk()
	f.expectedErr = state.ErrReadOnly
	var failed uint64
	orders.fail = counting(&failed, status(500))
	f.run(time.Minute)
	orders.fail = nil
	f.run(time.Minute)
	f.restart()
	f.hold(0, time.Minute)
	if in := f.only(1); in.Requests != failed || in.Until.IsZero() || in.Ending != "" {
		t.Errorf("got %+v; want a recovery after %d requests", in, failed)
	}
}
