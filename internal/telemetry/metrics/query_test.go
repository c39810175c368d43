package metrics

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/histsum"
)

var cacheSeeds = flag.Uint64("cache.seeds", 1, "how many histories TestCacheChangesNoAnswer plays")

// firstCacheSeed gives a history in which a node returns to a revision after a pause that is just too long to be bridged.
const firstCacheSeed = 10

// inBubble runs f in virtual time.
func inBubble(t *testing.T, f func(*testing.T)) {
	vm.NewSet().NewSummary("first") // The first one starts a goroutine without end, which must not be in a bubble.
	synctest.Test(t, f)
}

// A playedGateway counts requests in four buckets, by route and status.
type playedGateway struct {
	origin   binnacle.Origin
	name     string
	service  string
	bounds   []float64 // nil for exponential buckets
	start    time.Time
	restarts int
	counts   map[[2]string][]uint64
}

func playNode(name string) *playedGateway {
	origin := binnacle.Origin{Managed: true, Node: binnacle.NodeID(name), Group: "edge", Revision: 1}
	return &playedGateway{origin: origin, name: name, service: "binnacle-gateway", start: time.Now(), counts: map[[2]string][]uint64{}}
}

func playStock(name string, bounds ...float64) *playedGateway {
	g := playNode(name)
	g.origin, g.service, g.bounds = binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}, "krakend", bounds
	return g
}

func withStockGateways(o *Options) {
	withHistory(o)
	o.Declared = func(service string) binnacle.Group { return map[string]binnacle.Group{"krakend": "stock"}[service] }
}

func (g *playedGateway) serve(route, status string, bucket int, n uint64) {
	k := [2]string{route, status}
	if g.counts[k] == nil {
		g.counts[k] = make([]uint64, 4)
	}
	g.counts[k][bucket] += n
}

// serveSome serves a few requests. The slow buckets and the last routes are rare.
func (g *playedGateway) serveSome(rng *rand.Rand) {
	skewed := func(n int) int { return min(rng.IntN(n), rng.IntN(n), rng.IntN(n)) }
	for range rng.IntN(4) {
		g.serve(fmt.Sprint("/", skewed(5)), []string{"200", "404", "500"}[skewed(3)], skewed(4), 1+rng.Uint64N(3))
	}
}

func (g *playedGateway) restart() {
	g.restarts++
	g.start = time.Now()
	clear(g.counts)
}

// export returns a function that sends the present state, with a gauge for the TSDB.
func (g *playedGateway) export(t *testing.T) func(*Store) {
	md, ms := payloadOf("service.name", g.service, "service.instance.id", g.name)
	if g.origin.Managed {
		put(md.ResourceMetrics().At(0).Resource().Attributes(), "binnacle.process", fmt.Sprint("p-", g.restarts))
	}
	for _, k := range slices.SortedFunc(maps.Keys(g.counts), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		counts, attrs := g.counts[k], []string{"http.request.method", "GET", "http.route", k[0], "http.response.status_code", k[1]}
		sum := float64(counts[0]+2*counts[1]+4*counts[2]+8*counts[3]) / 64
		if g.bounds == nil {
			exponential(ms, binnacle.MetricServerDuration, g.start, time.Now(), 1, -11, counts, sum, attrs...)
		} else {
			explicitHistogram(ms, binnacle.MetricServerDuration, g.start, time.Now(), g.bounds, counts, sum, attrs...)
		}
	}
	gauge(ms, "routes", time.Now(), float64(len(g.counts)))
	origin := g.origin
	return func(s *Store) { write(t, s, origin, md) }
}

func maintain(t *testing.T, s *Store) {
	t.Helper()
	if err := s.traffic.Maintain(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// askRange returns the values of a range query by series and time.
func askRange(t *testing.T, e promql.QueryEngine, s *Store, expr string, start, end time.Time, step time.Duration) map[string]float64 {
	t.Helper()
	q, err := e.NewRangeQuery(t.Context(), s.queryable(), nil, expr, start, end, step)
	if err != nil {
		t.Fatalf("%s: %v", expr, err)
	}
	m, err := q.Exec(t.Context()).Matrix()
	if err != nil {
		t.Errorf("%s: %v", expr, err)
	}
	all := map[string]float64{}
	for _, series := range m {
		id := series.Metric.String()
		for i, p := range series.Floats {
			all[fmt.Sprint(id, p.T)] = p.F
			series.Floats[i].F = -1 // The caller owns the result.
		}
		for _, p := range series.Histograms {
			all[fmt.Sprint(id, p.T)] = p.H.Count + p.H.Sum
			p.H.Count = -1
		}
	}
	return all
}

// differences lists the values that differ by more than the order of additions explains.
func differences(got, want map[string]float64) (all []string) {
	for id, w := range want {
		if g, ok := got[id]; !ok || math.Abs(g-w) > 1e-9*max(math.Abs(w), 1) || math.IsNaN(g) != math.IsNaN(w) {
			all = append(all, fmt.Sprintf("%s: got %v (%t); want %v", id, g, ok, w))
		}
	}
	for id, g := range got {
		if _, ok := want[id]; !ok {
			all = append(all, fmt.Sprintf("%s: got %v; want none", id, g))
		}
	}
	slices.Sort(all)
	return all
}

var cachedQueries = []string{
	"histogram_count(sum by (http_route) (rate(" + binnacle.RollupEndpointEven + "[40s])))",
	"histogram_quantile(0.8731, sum by (instance, revision) (rate(" + binnacle.RollupNode + "[1m])))",
	"sum by (revision) (rate(" + binnacle.RollupGroup + "[30s]))",
	binnacle.RollupNodeEven + "_count",
	"sum by (http_route) (rate(" + binnacle.RollupEndpointIrregular + "[1m]))",
	"increase(" + binnacle.RollupEndpoint + "_count[15m])",
	"sum by (instance) (increase(" + serverDuration + "_sum[16m]))",
	"sum by (le) (rate(" + serverDuration + "_bucket[2m]))",
	"histogram_quantile(0.8731, sum by (le) (rate(" + serverDuration + "_bucket[2m])))",
	"max_over_time(routes[1m] offset -1m)",
	"max_over_time(sum(rate(" + binnacle.RollupGroup + "_count[1m]))[3m:45s])",
	"sum by (http_route) (rate(" + serverDuration + "_count[2m])) and on (http_route) topk(9, sum by (http_route) (rate(" + serverDuration + "_count[3m] @ end())) > 0.05)",
}

// TestCacheChangesNoAnswer refreshes some panels while senders pause, spool, restart and change their
// revisions. Each answer must be that of an engine without a cache.
func TestCacheChangesNoAnswer(t *testing.T) { playRefreshes(t, firstCacheSeed, *cacheSeeds) }

func playRefreshes(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { refreshAmongTroubles(t, rand.New(rand.NewPCG(seed, 83))) })
		})
	}
}

func refreshAmongTroubles(t *testing.T, rng *rand.Rand) {
	s := openStore(t, withStockGateways)
	uncached := histsum.New(s.engine, s.parser, time.Minute, s.opts.Query.MaxSamples, 0)
	type sender struct {
		*playedGateway
		every, phase int
		silentUntil  int
		spools       bool
		spool        []func(*Store)
	}
	senders := []*sender{{playedGateway: playNode("a"), every: 10}, {playedGateway: playNode("b"), every: 10}, {playedGateway: playStock("c", 0.02, 0.04, 0.1), every: 30, phase: 7}}
	for second := 1; second < 35*60; second++ {
		time.Sleep(time.Second)
		for _, x := range senders {
			if second%x.every != x.phase {
				continue
			}
			switch trouble := rng.IntN(60); {
			case second < x.silentUntil:
			case trouble < 3:
				x.silentUntil, x.spools = second+rng.IntN(420), trouble == 0
			case trouble == 3:
				x.restart()
			case trouble == 4 && x.origin.Managed:
				x.origin.Revision = 3 - x.origin.Revision
			}
			if second >= x.silentUntil || x.spools {
				x.serveSome(rng)
				x.spool = append(x.spool, x.export(t))
			}
			// After an outage, the newest export comes first.
			for n := len(x.spool); second >= x.silentUntil && n > 0; n = 0 {
				x.spool[n-1](s)
				for _, send := range x.spool[:n-1] {
					send(s)
				}
				x.spool = nil
			}
		}
		maintain(t, s)
		if rng.IntN(30) > 0 {
			continue
		}
		const step = 15 * time.Second
		end := time.Now().Truncate(step).Add(time.Duration(rng.IntN(6)-4) * step)
		start := end.Add(-time.Duration(70+rng.IntN(10)) * step)
		for _, expr := range cachedQueries {
			if wrong := differences(askRange(t, s.ranges, s, expr, start, end, step), askRange(t, uncached, s, expr, start, end, step)); len(wrong) > 0 {
				t.Fatalf("at %d, %s: %d values differ, such as %s", time.Now().UnixMilli(), expr, len(wrong), wrong[0])
			}
		}
	}
	if _, reused, computed := s.ranges.Kept(); reused < 2*computed {
		t.Errorf("%d steps were reused and %d computed; want most of them reused", reused, computed)
	}
}

func TestViewersShareAPanel(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, g := openStore(t, withHistory), playNode("a")
		play := func(d time.Duration) {
			for range d / (10 * time.Second) {
				time.Sleep(10 * time.Second)
				g.serve("/", "200", 0, 10)
				g.export(t)(s)
			}
		}
		refresh := func() (computed uint64) {
			_, _, before := s.ranges.Kept()
			var viewers sync.WaitGroup
			for range 3 {
				viewers.Go(func() {
					end := time.Now().Add(-10 * time.Second)
					if got := askRange(t, s.ranges, s, "sum(rate("+binnacle.RollupNode+"_count[40s]))", end.Add(-10*time.Minute), end, 10*time.Second); len(got) != 61 {
						t.Errorf("got %d steps; want 61", len(got))
					}
				})
			}
			viewers.Wait()
			_, _, after := s.ranges.Kept()
			return after - before
		}
		play(12 * time.Minute)
		if n := refresh(); n != 61 {
			t.Errorf("three viewers opened a panel: %d steps were computed; want each of its 61 once", n)
		}
		play(30 * time.Second)
		if n := refresh(); n < 3 || n > 6 {
			t.Errorf("three steps later: %d steps were computed; want those and at most three before", n)
		}
		s.traffic.NoteHistoryChanged()
		if n := refresh(); n != 61 {
			t.Errorf("after a change of all history: %d steps were computed; want 61", n)
		}
	})
}

func TestCacheShowsExpiry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, g, start := openStore(t, withHistory), playNode("a"), time.Now()
		for range 6 {
			time.Sleep(10 * time.Second)
			g.serve("/", "200", 0, 10)
			g.export(t)(s)
		}
		time.Sleep(4 * time.Hour)
		maintain(t, s)
		maintain(t, s)
		ask := func() int {
			return len(askRange(t, s.ranges, s, serverDuration+"_count", start, start.Add(time.Minute), 10*time.Second))
		}
		before := ask()
		if _, err := s.traffic.Shrink(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		if after := ask(); before == 0 || after != 0 {
			t.Errorf("got %d samples, and %d after their expiry; want some and none", before, after)
		}
	})
}

func TestCacheIsBounded(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := openStore(t, func(o *Options) { o.Query.MaxSamples = 2000 })
		playNode("a").export(t)(s)
		for i := range 100 {
			askRange(t, s.ranges, s, fmt.Sprint("routes + ", i), time.Now(), time.Now().Add(4*time.Minute), time.Second)
		}
		if bytes, _, _ := s.ranges.Kept(); bytes == 0 || bytes > int64(keptResults(s.opts)) {
			t.Errorf("the cache has %d bytes; want up to %d", bytes, keptResults(s.opts))
		}
		time.Sleep(11 * time.Minute)
		if bytes, _, _ := s.ranges.Kept(); bytes != 0 {
			t.Errorf("the idle cache has %d bytes; want 0", bytes)
		}
	})
}

// TestClassicRatesAreThoseOfPrometheus compares the sums that the store of traffic computes with
// what Prometheus's engine makes of classic series, with rare buckets, restarts and different bounds.
func TestClassicRatesAreThoseOfPrometheus(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := openStore(t, withStockGateways)
		classic := openStore(t, func(o *Options) { o.Histograms = Classic })
		rng, start := rand.New(rand.NewPCG(4, 83)), time.Now()
		service := playStock("shop", 0.02, 0.04, 0.1) // It is no gateway, so the TSDB has its series.
		service.service = "shop"
		all := []*playedGateway{playNode("a"), playStock("b", 0.02, 0.04, 0.1), playStock("c", 0.02, 0.05, 0.1), service}
		for range 40 {
			for _, g := range all {
				time.Sleep(7 * time.Second)
				if rng.IntN(15) == 0 {
					g.restart()
					time.Sleep(time.Second)
				}
				g.serveSome(rng)
				send := g.export(t)
				send(s)
				send(classic)
			}
		}
		for _, name := range []string{serverDuration, binnacle.RollupEndpoint} {
			oracle := map[string]*Store{serverDuration: classic}[name]
			for _, form := range []string{
				"sum by (http_route) (rate(%s_count[2m]))",
				"sum(increase(%s_sum[90s] offset 1m))",
				"sum by (le, http_route) (rate(%s_bucket[2m]))",
				`sum(rate(%s_bucket{le=~"0.04|0.0625"}[2m]))`,
				`histogram_quantile(0.9371, sum by (le, http_route) (rate(%s_bucket{instance!~"a|c"}[2m])))`,
				`histogram_quantile(0.7371, sum by (le) (rate(%s_bucket{instance!~"a|c"}[2m])))`,
				"histogram_quantile(0.4371, sum by (le, instance) (rate(%s_bucket[5m])))",
			} {
				expr := fmt.Sprintf(form, name)
				want := askRange(t, s.engine, cmp.Or(oracle, s), expr, start, time.Now(), 17*time.Second)
				if wrong := differences(askRange(t, s.ranges, s, expr, start, time.Now(), 17*time.Second), want); len(wrong) > 0 || len(want) == 0 {
					t.Errorf("%s: %d of %d values differ: %q", expr, len(wrong), len(want), wrong[:min(3, len(wrong))])
				}
			}
		}

		// The engine would have to hold every bucket of every sample.
		s.opts.Query.MaxSamples = 2000
		expr := "histogram_quantile(0.9, sum by (le) (rate(" + serverDuration + `_bucket{job!="shop"}[2m])))`
		if got := askRange(t, s.ranges, s, expr, start, time.Now(), time.Minute); len(got) == 0 {
			t.Errorf("%s: got no values", expr)
		}
	})
}
