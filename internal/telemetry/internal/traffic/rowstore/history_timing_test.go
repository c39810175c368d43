package rowstore_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// BenchmarkHistory asks for a week and for 13 months of 1,500 endpoints with 400 requests a second.
// One period is written and downsampled, and its blocks are repeated. Each query is also given as a
// multiple of reading all bytes of those blocks.
func BenchmarkHistory(b *testing.B) {
	for _, c := range []struct {
		name       string
		tier       rowstore.Tier
		span, step int64
	}{{"week", rowstore.FiveMinutes, 7 * traffic.Day, 15 * traffic.Minute}, {"400 days", rowstore.Days, 400 * traffic.Day, traffic.Day}} {
		db, begin := tiled(b, c.tier, c.span)
		all := labels.MustNewMatcher(labels.MatchEqual, rowstore.NameLabel, binnacle.RollupEndpoint)
		for name, q := range map[string]views.RateQuery{
			"rate by endpoint":    {Matchers: []*labels.Matcher{all}, By: []string{tally.LabelRoute}},
			"p99 of all":          {Matchers: []*labels.Matcher{all, labels.MustNewMatcher(labels.MatchNotEqual, tally.LabelRoute, "")}, Buckets: true},
			"p99 of one endpoint": {Matchers: []*labels.Matcher{all, labels.MustNewMatcher(labels.MatchEqual, tally.LabelRoute, "/3")}, Buckets: true},
		} {
			q.Start, q.Step, q.Window, q.Steps, q.Histograms = begin+c.step, c.step, c.step, int(c.span/c.step), true
			b.Run(c.name+"/"+name, func(b *testing.B) {
				began := time.Now()
				if err := db.EachEndpointBlock(c.tier, func(_, _ []byte) error { return nil }); err != nil {
					b.Fatal(err)
				}
				reading := time.Since(began)
				for b.Loop() {
					var last histogram.FloatHistogram
					rates, err := views.NewQuerier(db, 20_000_000).Rates(b.Context(), q)
					if err != nil || len(rates) == 0 || !rates[0].At(q.Steps-1, &last) || last.Count == 0 {
						b.Fatalf("got %d series, %v; want traffic up to the last step", len(rates), err)
					}
				}
				b.ReportMetric(b.Elapsed().Seconds()/float64(b.N)/reading.Seconds(), "×reading")
			})
		}
	}
}

func tiled(b *testing.B, t rowstore.Tier, span int64) (*rowstore.DB, int64) {
	db, err := rowstore.Open(rowstore.Options{Dir: b.TempDir(), MaxNames: 1 << 20, MaxSamples: 20_000_000, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = db.Close() })
	g, rng, begin := newGateway("a", 0), rand.New(rand.NewPCG(1, 1)), traffic.Floor(time.Now().UnixMilli()-span, traffic.Day)
	var routes [1500]string
	for i := range routes {
		routes[i] = fmt.Sprint("/", i)
	}
	for range 400 * rowstore.Lengths[t] / traffic.Second {
		rank, status := int(math.Pow(1501, rng.Float64()))-1, 200
		if n := rng.IntN(100); n < 3 {
			status = []int{401, 404, 500}[n]
		}
		g.serve(routes[rank], status, int32(rng.NormFloat64()*200)-1900+int32(rank%20)*50)
	}
	g.Start, g.Time = begin, begin+traffic.Step
	for _, p := range g.streams {
		p.Start, p.Time = g.Start, g.Time
	}
	if err := cmp.Or((&site{DB: db}).tryWrite(g), db.RepeatEndpointBlocks(b.Context(), t, begin+span)); err != nil {
		b.Fatal(err)
	}
	return db, begin
}
