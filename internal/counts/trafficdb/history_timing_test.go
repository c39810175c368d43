package trafficdb

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// BenchmarkHistory asks for a week and for 13 months of 1,500 endpoints with 400 requests a second.
// One period is written and folded, and its blocks are repeated. Each query is also given as a
// multiple of reading all bytes of those blocks.
func BenchmarkHistory(b *testing.B) {
	for _, c := range []struct {
		name       string
		tier       tier
		span, step int64
	}{{"week", fiveMinutes, 7 * day, 15 * minute}, {"400 days", days, 400 * day, day}} {
		db, begin := tiled(b, c.tier, c.span)
		all := labels.MustNewMatcher(labels.MatchEqual, nameLabel, binnacle.RollupEndpoint)
		for name, q := range map[string]RateQuery{
			"rate by endpoint":    {Matchers: []*labels.Matcher{all}, By: []string{tally.LabelRoute}},
			"p99 of all":          {Matchers: []*labels.Matcher{all, labels.MustNewMatcher(labels.MatchNotEqual, tally.LabelRoute, "")}, Buckets: true},
			"p99 of one endpoint": {Matchers: []*labels.Matcher{all, labels.MustNewMatcher(labels.MatchEqual, tally.LabelRoute, "/3")}, Buckets: true},
		} {
			q.Start, q.Step, q.Window, q.Steps, q.Histograms = begin+c.step, c.step, c.step, int(c.span/c.step), true
			b.Run(c.name+"/"+name, func(b *testing.B) {
				began := time.Now()
				if err := eachKey(db.pebble, firstKey(c.tier, byEndpoint, 0), firstKey(c.tier, byEndpoint+1, 0), func(_, _ []byte) error { return nil }); err != nil {
					b.Fatal(err)
				}
				reading := time.Since(began)
				for b.Loop() {
					if rates, err := db.Rates(b.Context(), q); err != nil || len(rates) == 0 || rates[0].steps[q.Steps-1].Count == 0 {
						b.Fatalf("got %d series, %v; want traffic up to the last step", len(rates), err)
					}
				}
				b.ReportMetric(b.Elapsed().Seconds()/float64(b.N)/reading.Seconds(), "×reading")
			})
		}
	}
}

func tiled(b *testing.B, t tier, span int64) (*DB, int64) {
	db, err := Open(Options{Dir: b.TempDir(), MaxNames: 1 << 20, MaxSamples: 20_000_000, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = db.Close() })
	g, rng, begin := newGateway("a", 0), rand.New(rand.NewPCG(1, 1)), floor(time.Now().UnixMilli()-span, day)
	var routes [1500]string
	for i := range routes {
		routes[i] = fmt.Sprint("/", i)
	}
	for range 400 * lengths[t] / second {
		rank, status := int(math.Pow(1501, rng.Float64()))-1, 200
		if n := rng.IntN(100); n < 3 {
			status = []int{401, 404, 500}[n]
		}
		g.serve(routes[rank], status, int32(rng.NormFloat64()*200)-1900+int32(rank%20)*50)
	}
	g.Start, g.Time = begin, begin+step
	for _, p := range g.streams {
		p.Start, p.Time = g.Start, g.Time
	}
	err = cmp.Or((&site{DB: db}).tryWrite(g), db.fold(b.Context(), math.MaxInt64))
	err = cmp.Or(err, eachKey(db.pebble, firstKey(t, byEndpoint, 0), firstKey(t, byEndpoint+1, 0), func(key, block []byte) (err error) {
		for k, _ := parseBlockKey(key); k.start < begin+span && err == nil; k.start = k.end() {
			err = db.pebble.Set(k.bytes(), block, pebble.NoSync)
		}
		return err
	}))
	if err := cmp.Or(err, db.pebble.Compact(b.Context(), []byte{keyBlock}, []byte{keyBlock + 1}, false)); err != nil {
		b.Fatal(err)
	}
	return db, begin
}
