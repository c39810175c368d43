//go:build slow

package agent

import (
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/licensing"
)

// TestThirtyDaysWithRestarts: thirty days with twenty restarts of the agent at
// odd times and for odd lengths, half of them crashes, and the wall clock set
// to and fro at each. The manager is away twice; both times the node falls five
// days after its last lease, to the minute, and at no other time.
func TestThirtyDaysWithRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day, life = 24 * time.Hour, 5 * 24 * time.Hour
		rnd := rand.New(rand.NewPCG(6, 20))
		n := newLeaseNode(t, life)
		n.start()
		if s := n.box.standing(); s.State != licensing.LeaseNone || s.Limit == nil || *s.Limit != licensing.DefaultFallbackRate {
			t.Errorf("before the first lease: got %+v; want the free limit", s)
		}
		restarts := map[int]bool{} // the rounds of 12 hours with one
		for len(restarts) < 20 {
			restarts[rnd.IntN(60)] = true
		}
		away := func(d time.Duration) bool { return d >= 8*day && d < 15*day || d >= 20*day }
		done := 0
		for round := range 60 {
			begin := time.Duration(round) * 12 * time.Hour
			testkit.Step(time.Until(n.begun.Add(begin)))
			if !away(begin) {
				n.give()
			}
			if !restarts[round] {
				continue
			}
			testkit.Step(time.Duration(rnd.Int64N(int64(6 * time.Hour))))
			crash, err := os.ReadFile(n.state.path(fileLease))
			n.stop()
			if done%2 == 1 && err == nil { // what was not written yet is lost
				n.write(crash)
			}
			n.skew = time.Duration(rnd.Int64N(int64(2*365*day))) - 365*day
			testkit.Step(time.Duration(rnd.Int64N(int64(3 * time.Hour))))
			n.start()
			done++
		}
		testkit.Step(time.Until(n.begun.Add(30 * day)))
		n.stop()
		want := []time.Duration{7*day + 12*time.Hour + life, 19*day + 12*time.Hour + life}
		t.Logf("%d restarts; fell after %v; want %v", done, n.falls, want)
		if done != 20 || len(n.falls) != 2 {
			t.Fatalf("%d restarts, %d falls; want 20 and 2", done, len(n.falls))
		}
		for i := range want {
			if d := (n.falls[i] - want[i]).Abs(); d > time.Minute {
				t.Errorf("fall %d came after %v; want %v within a minute", i+1, n.falls[i], want[i])
			}
		}
	})
}
