package activity

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// TestInflowKeepsTheShape compares a flow of 500 unequal senders with the exact spread of
// each increase.
func TestInflowKeepsTheShape(t *testing.T) {
	const slot, interval = fineStep * int64(time.Second), int64(10 * time.Second)
	r := rand.New(rand.NewPCG(1, 2))
	var f flow
	var d dealer
	exact, sent := map[int32]float64{}, uint64(0)
	for from := interval; from < 7*interval; from += r.Int64N(2 * interval / 500) {
		n, to := 1+r.Uint64N(1000), from+interval
		f.add(&increase{count: n, buckets: []bucket{{-r.IntN(40), n}}}, from, to, 1, &d)
		sent += n
		for at := from/slot + 1; (at-1)*slot < to; at++ {
			exact[int32(at)] += float64(n) * float64(min(at*slot, to)-max((at-1)*slot, from)) / float64(interval)
		}
	}
	f.flush(1, &d)

	shown, usual := uint64(0), float64(sent)/float64(6*interval/slot)
	for _, p := range f.parts {
		shown += p.c.count
		if math.Abs(float64(p.c.count)-exact[p.at]) > usual/500 {
			t.Errorf("slot %d: got %d requests; want %.0f, within 0.2 %% of the usual rate", p.at, p.c.count, exact[p.at])
		}
	}
	if shown != sent {
		t.Errorf("got %d requests in all; want %d", shown, sent)
	}
}

// A flow takes every point of every node, so one allocation here is a regression of ingest.
func TestFlowAddDoesNotAllocate(t *testing.T) {
	var f flow
	var d dealer
	inc := increase{count: 300, buckets: []bucket{{-40, 100}, {-20, 200}}}
	if n := testing.AllocsPerRun(100, func() {
		for from := range int64(5) {
			f.add(&inc, from*int64(time.Second), (from+10)*int64(time.Second), 1, &d)
		}
	}); n != 0 {
		t.Errorf("got %v allocations; want none once the slots exist", n)
	}
}
