//go:build slow

package rollout_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	reference "github.com/binnacle-project/binnacle/internal/testing/fleet"
)

const waitingNodes = 10

// delaying makes the requests to one endpoint take a time, under the revisions from first on.
type delaying struct {
	first    uint64
	latency  time.Duration
	endpoint atomic.Pointer[reference.Endpoint]
	delayed  atomic.Int64
}

func (d *delaying) disturb(r *reference.Request, revision uint64) {
	if len(r.Calls) == 0 || r.Refusal.Status != 0 {
		return
	}
	d.endpoint.CompareAndSwap(nil, r.Endpoint)
	if r.Endpoint == d.endpoint.Load() && revision >= d.first {
		r.Calls[0].Latency = d.latency
		r.Calls[0].Fault = ""
		d.delayed.Add(1)
	}
}

func TestAnEndpointThatHangsIsNeverUntested(t *testing.T) {
	inSteps := api.NewRollout{Strategy: "steps", Steps: []api.NewStep{{Percent: 50, Bake: 40}}}
	meant := inSteps
	meant.Expect = []string{api.ExpectSlow}
	const hangs, polls = 5 * time.Minute, 20 * time.Second
	for _, c := range []struct {
		name      string
		how       api.NewRollout
		delay     *delaying
		wantState api.RolloutState
	}{
		{"in steps", inSteps, &delaying{first: 2, latency: hangs}, api.RolloutFailed},
		{"at once", api.NewRollout{Strategy: "all"}, &delaying{first: 2, latency: hangs}, api.RolloutFailed},
		{"on purpose", meant, &delaying{first: 2, latency: hangs}, api.RolloutCompleted},
		{"a long poll of both revisions", inSteps, &delaying{first: 1, latency: polls}, api.RolloutCompleted},
	} {
		t.Run(c.name, func(t *testing.T) {
			trafficTest(t, func(t *testing.T, store *metrics.Store) {
				g := newLargeGroup(t, store, waitingNodes, c.delay.disturb)
				r := g.rollOut(2, c.how)
				t.Logf("%s after %v: %s", r.State, r.Ended.Sub(r.Started), r.Reason)
				if r.State != c.wantState {
					t.Fatalf("want %s", c.wantState)
				}
				if r.State == api.RolloutFailed && !strings.Contains(r.Reason, "wait") {
					t.Error("the reason does not say that requests wait")
				}
			})
		})
	}
}

func TestARequestCountsForTheRevisionThatTookIt(t *testing.T) {
	const latency, slowSeconds = 90 * time.Second, 10

	trafficTest(t, func(t *testing.T, store *metrics.Store) {
		delay := &delaying{first: 2, latency: latency}
		g := newLargeGroup(t, store, waitingNodes, delay.disturb)
		r := g.rollOut(2, api.NewRollout{Strategy: "steps", Steps: []api.NewStep{{Percent: 50, Bake: 40}}})
		if r.State != api.RolloutFailed || r.Ended.Sub(r.Started) >= latency {
			t.Fatalf("got %s after %v; want a rollback while requests wait", r.State, r.Ended.Sub(r.Started))
		}
		g.follow(latency + time.Minute)
		g.checkCounts()

		query := tally.Query{Scope: tally.OfGroup(def), By: tally.ByRevision, Latency: true, Since: time.Now().Add(-time.Hour), Until: time.Now()}
		counted, err := tally.Reader{Metrics: store}.Read(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		good, bad := counted.Rows[tally.Key{Revision: 1}].Slower(slowSeconds), counted.Rows[tally.Key{Revision: 2}].Slower(slowSeconds)
		if want := float64(delay.delayed.Load()); good != 0 || bad != want {
			t.Errorf("revision 1 has %v slow requests, and revision 2 has %v; want 0 and %v", good, bad, want)
		}
	})
}
