package rowstore_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// minuteBlocks returns how many blocks of minutes the pre-aggregate by endpoint has.
func (s *site) minuteBlocks() (n int) {
	s.check(s.EachEndpointBlock(0, func(_, _ []byte) error {
		n++
		return nil
	}))
	return n
}

// Each export of a stock gateway reaches back into a minute that has ended. That minute waits for it, but
// not for a gateway that has stopped.
func TestMinutesAreDownsampledOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, begin := newSite(t), time.Now()
		gateways := map[int]*gateway{7: newStockGateway("a"), 16: newStockGateway("b"), 28: newStockGateway("c")}
		const minutes, blocksPerMinute = 6, 2 // One has the route, and one the heartbeats.
		var warm, served int
		for second := 1; second <= (2+minutes)*60; second++ {
			s.pass(time.Second)
			if g := gateways[second%30]; g != nil {
				for range 30 {
					g.serve("/", 200, -1500)
					served++
				}
				s.write(g.export())
			}
			switch second {
			case 2 * 60: // The intervals are known by now.
				warm = s.minuteBlocks()
			case 4 * 60:
				delete(gateways, 16)
			}
		}
		if got := s.minuteBlocks() - warm; got != minutes*blocksPerMinute {
			t.Errorf("%d minutes got %d blocks; want %d", minutes, got, minutes*blocksPerMinute)
		}
		s.wantTotal(begin, time.Now(), float64(served))
	})
}

// A metric without a signal counts at the time of its export, unless that ends a long pause.
func TestOnlySignalsAreSpread(t *testing.T) {
	for _, c := range []struct {
		signal   tally.Signal
		interval time.Duration
		want     float64 // of the second export's 600, in its last step
	}{
		{tally.Responses, time.Minute, 100},
		{tally.NoSignal, time.Minute, 600},
		{tally.NoSignal, 2 * time.Minute, 50},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, g := newSite(t), newStockGateway("a")
			attrs := attrSetOf(tally.Key{Route: "/", Status: 200})
			attrs.Signal = c.signal
			for i := range uint64(2) {
				s.pass(c.interval)
				x := g.export()
				s.check(s.Write(x.Export, func(w *rowstore.Writer) {
					known, err := w.Intern(attrs)
					s.check(err)
					p := &increases.Point{Start: g.Start, Time: x.Time}
					p.Merge(&traffic.Value{Count: 600, Buckets: []uint64{600}}, i+1)
					_, err = w.Add(known, g.form, p)
					s.check(err)
				}))
			}
			lastStep := time.Now().Add(-tally.Step)
			s.pass(20 * time.Minute)
			rates, err := s.querier().Rates(t.Context(), views.RateQuery{
				Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, rowstore.NameLabel, durations)},
				Start:    lastStep.UnixMilli() + views.CountedWindow, Step: traffic.Step, Window: views.CountedWindow, Steps: 1, Histograms: true,
			})
			s.check(err)
			var h histogram.FloatHistogram
			if len(rates) != 1 || !rates[0].At(0, &h) || h.Count != c.want {
				t.Errorf("signal %d every %v: got %v in the last step; want %v", c.signal, c.interval, h.Count, c.want)
			}
		})
	}
}
