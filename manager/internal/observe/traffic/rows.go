package traffic

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// maxNamed bounds the nodes and the backends that one reason names.
const maxNamed = 10

// cause is a reason, and whether the manager derived it.
type cause struct {
	reason  reason.Reason
	derived bool
}

// failures counts the failures of a row that have one cause.
type failures struct {
	n        float64
	statuses ranking[int]
	nodes    ranking[binnacle.NodeID]
	backends ranking[binnacle.BackendID]
}

// ranking counts by key.
type ranking[K cmp.Ordered] map[K]float64

// top returns the n keys with the highest counts, the highest first.
func (t ranking[K]) top(n int) []K {
	keys := slices.SortedFunc(maps.Keys(t), func(a, b K) int { return cmp.Or(cmp.Compare(t[b], t[a]), cmp.Compare(a, b)) })
	return keys[:min(n, len(keys))]
}

func sortedRows(q tally.Query, t tally.Tally, splits map[tally.Key]*api.LatencySplit) []api.TrafficRow {
	rows := make([]api.TrafficRow, 0, len(t.Rows))
	for k, w := range t.Rows {
		out := api.TrafficRow{
			Group: k.Group, Node: k.Node, Backend: k.Backend, Method: k.Method, Route: k.Route, Requests: whole(w.Requests()),
			Errors: whole(w.Outcomes[binnacle.Error]), ClientErrors: whole(w.Outcomes[binnacle.ClientError]), Limited: whole(w.Outcomes[binnacle.Limited]),
			Latency: quantiles(w.Latency), Split: splits[k], Reasons: sortedReasons(w.Failures, q.Calls), Statuses: map[int]uint64{},
		}
		for status, n := range w.Statuses {
			out.Statuses[status] = whole(n)
		}
		for _, c := range out.Reasons {
			out.Failures += c.Count
		}
		if !q.Calls { // a request that ends during an export can have its reason in that one, and its duration in the next
			out.Requests = max(out.Requests, out.Failures)
		}
		out.RequestsPerSecond = float64(out.Requests) / q.Until.Sub(q.Since).Seconds()
		rows = append(rows, out)
	}
	slices.SortFunc(rows, func(a, b api.TrafficRow) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Backend, b.Backend), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method))
	})
	return rows
}

func quantiles(h *histogram.FloatHistogram) *api.Latency {
	if h == nil {
		return nil
	}
	quantile := func(q float64) float64 {
		v, _ := promql.HistogramQuantile(q, h, "", posrange.PositionRange{})
		return v
	}
	if l := (api.Latency{P50: quantile(0.5), P95: quantile(0.95), P99: quantile(0.99)}); finite(l.P50 + l.P95 + l.P99) {
		return &l
	}
	return nil
}

func finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

func sortedReasons(counts []tally.Count, calls bool) []api.ReasonCount {
	causes := map[cause]*failures{}
	for _, c := range counts {
		f := causes[cause{c.Reason, c.Derived}]
		if f == nil {
			f = &failures{statuses: ranking[int]{}, nodes: ranking[binnacle.NodeID]{}, backends: ranking[binnacle.BackendID]{}}
			causes[cause{c.Reason, c.Derived}] = f
		}
		f.n += c.N
		f.statuses[c.Status] += c.N
		if f.nodes[c.Node] += c.N; c.Backend != "" {
			f.backends[c.Backend] += c.N
		}
	}
	list := make([]api.ReasonCount, 0, len(causes))
	for c, f := range causes {
		out := api.ReasonCount{
			Reason: Describe(c.reason), Count: whole(f.n), Derived: c.derived,
			NodeCount: len(f.nodes), Nodes: f.nodes.top(maxNamed), Backends: f.backends.top(maxNamed),
		}
		if !calls {
			out.Status = f.statuses.top(1)[0]
		}
		list = append(list, out)
	}
	slices.SortFunc(list, func(a, b api.ReasonCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Reason.Reason, b.Reason.Reason), slices.Compare(a.Nodes, b.Nodes))
	})
	return list
}

// Describe returns a reason as the API shows it.
func Describe(r reason.Reason) api.Reason {
	d := r.Describe()
	return api.Reason{Reason: string(d.Reason), Kind: string(d.Kind), Text: d.Text}
}

// whole rounds a count. Senders choose their values, which need not be finite.
func whole(n float64) uint64 {
	if !(n > 0) {
		return 0
	}
	return uint64(math.Round(min(n, 1<<53)))
}
