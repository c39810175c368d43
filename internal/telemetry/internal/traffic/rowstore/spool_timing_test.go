package rowstore_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// TestCostOfASpool prints the time for half an hour of exports that a newer one has overtaken, as a multiple of
// the same exports in order. It asserts only their counts.
func TestCostOfASpool(t *testing.T) {
	const exports, endpoints = 180, 40

	begin := time.Now().Truncate(tally.Step).Add(-exports * tally.Step)
	g := newGateway("a", 0)
	g.Start = begin.UnixMilli()
	var inOrder []*gateway
	for i := range exports {
		for request := range 10 * endpoints {
			g.serve("/"+strconv.Itoa(request%endpoints), 200, int32((i+request)%50*16))
		}
		x := g.export()
		x.Time = begin.Add(time.Duration(i+1) * tally.Step).UnixMilli()
		for _, p := range x.streams {
			p.Time = x.Time
		}
		inOrder = append(inOrder, x)
	}
	overtaken := slices.Concat(inOrder[:2], inOrder[exports-1:], inOrder[2:exports-1])
	quickest := func(all []*gateway) time.Duration {
		var times []time.Duration
		for range 5 {
			s := newSite(t)
			started := time.Now()
			for _, x := range all {
				s.write(x)
			}
			times = append(times, time.Since(started))
			s.wantTotal(begin, begin.Add((exports-1)*tally.Step), (exports-1)*10*endpoints)
		}
		return slices.Min(times)
	}
	live, spooled := quickest(inOrder), quickest(overtaken)
	t.Logf("in order %v, spooled %v: %.2f times", live, spooled, float64(spooled)/float64(live))
}
