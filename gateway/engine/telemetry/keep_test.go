package telemetry

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

func TestKeeperSharesItsRate(t *testing.T) {
	const rate, seconds, reserve = 20, 100, 200
	flood, steady := classOf(reason.NoRoute, 404), classOf(reason.BackendStatus, 404)
	rare, slow := classOf(reason.BackendStatus, 500), classOf("", 200)
	every := map[keepClass]int{flood: 1, steady: 10, rare: 500, slow: 250} // milliseconds
	set := metrics.NewSet()
	k, start, kept := newKeeper(set), time.Now(), map[keepClass]int{}
	for ms := range seconds * 1000 {
		for c, interval := range every {
			if ms%interval == 0 && k.admit(c, rate, start.Add(time.Duration(ms)*time.Millisecond)) {
				kept[c]++
			}
		}
	}
	// The small classes need 6 a second, which leaves 7 to each flood.
	for c, want := range map[keepClass]int{rare: 2 * seconds, slow: 4 * seconds, flood: reserve + 7*seconds, steady: reserve + 7*seconds} {
		if got := kept[c]; got < want-2 || got > want+2 {
			t.Errorf("%v: kept %d; want %d", c, got, want)
		}
	}
	if got, want := set.GetOrCreateCounter(`binnacle_gateway_traces_dropped_total{reason="no_route"}`).Get(), seconds*1000-kept[flood]; int(got) != want {
		t.Errorf("dropped: got %d; want %d", got, want)
	}
}

func TestSlowIsRelative(t *testing.T) {
	random, now := rand.New(rand.NewPCG(1, 2)), time.Now()
	// serve sends 100 requests a second with exponential durations, and returns the share of slow ones.
	serve := func(u *usualDuration, mean, length time.Duration) float64 {
		slow, n := 0, int(length/(10*time.Millisecond))
		for range n {
			now = now.Add(10 * time.Millisecond)
			took := time.Duration(random.ExpFloat64() * float64(mean))
			if u.isSlow(took) {
				slow++
			}
			u.learn(took, now)
		}
		return float64(slow) / float64(n)
	}
	var quick, report usualDuration
	if quick.isSlow(time.Hour) {
		t.Error("the first request is slow; want no verdict before the warm-up")
	}
	serve(&quick, time.Millisecond, time.Minute)
	if quick.isSlow(40*time.Millisecond) || !quick.isSlow(60*time.Millisecond) {
		t.Errorf("at 1 ms: slow from %v; want %v", time.Duration(quick.slowFrom.Load()), minSlow)
	}
	if share := serve(&report, time.Second, 10*time.Minute); share > 0.01 {
		t.Errorf("steady traffic at 1 s: %.3f are slow; want at most 0.01", share)
	}
	if share := serve(&quick, time.Second, time.Minute); share < 0.5 {
		t.Errorf("the minute after a jump: %.3f are slow; want most", share)
	}
	serve(&quick, time.Second, 10*time.Minute)
	if share := serve(&quick, time.Second, time.Minute); share > 0.01 {
		t.Errorf("ten minutes after a jump: %.3f are slow; want at most 0.01", share)
	}
}

func TestFailureSeriesAreBounded(t *testing.T) {
	c := newFailureCounter[callFailure](reason.MetricCalls, "")
	if got := c.appendTo(nil); got != nil {
		t.Errorf("without failures: got %v; want no metric", got)
	}
	for i := range maxAttributeSets + 5 {
		c.add(callFailure{strconv.Itoa(i), 80, reason.DNS})
	}
	last, want := c.points[len(c.points)-1], overflowOf(reason.DNS)
	if len(c.points) != maxAttributeSets+1 || last.Value != 5 || !last.Attributes.Equals(&want) {
		t.Errorf("got %d series, the last %v; want the limit, and 5 in the overflow", len(c.points), last)
	}
}
