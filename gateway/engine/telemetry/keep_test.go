package telemetry

import (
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
