package traffic

import (
	"cmp"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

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
	passedOn float64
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

// rowOf returns the traffic of a range of some length, as the API shows it.
func rowOf(k tally.Key, w *tally.Row, calls bool, length time.Duration) api.TrafficRow {
	out := api.TrafficRow{
		Group: k.Group, Node: k.Node, Backend: k.Backend, Method: k.Method, Route: k.Route, Revision: k.Revision, Status: k.Status, Reason: string(k.Reason),
		Requests: whole(w.Requests()), Errors: whole(w.Outcomes[binnacle.Error]), ClientErrors: whole(w.Outcomes[binnacle.ClientError]), Limited: whole(w.Outcomes[binnacle.Limited]),
		Latency: quantiles(w.Latency), Reasons: sortedReasons(w.Failures, calls), Statuses: map[int]uint64{},
	}
	if calls {
		setPassedOnCalls(out.Reasons, out.ClientErrors)
	}
	for status, n := range w.Statuses {
		out.Statuses[status] = whole(n)
	}
	for _, c := range out.Reasons {
		out.Failures += c.Count
	}
	out.RequestsPerSecond = float64(out.Requests) / length.Seconds()
	return out
}

// setPassedOnCalls divides the calls that got a 4xx among the reasons that such a call can have.
// Gateways report the reasons of calls without their statuses.
func setPassedOnCalls(reasons []api.ReasonCount, clientErrors uint64) {
	for i := range reasons {
		c := &reasons[i]
		c.PassedOn = 0
		if reason.Reason(c.Reason.Reason).Result(http.StatusBadRequest) == reason.ClientError {
			c.PassedOn = min(c.Count, clientErrors)
			clientErrors -= c.PassedOn
		}
	}
}

// idleRow returns the row of an endpoint or a consumer without requests.
func idleRow(k tally.Key, consumer string, last time.Time) timedRow {
	row := rowOf(k, new(tally.Row), false, step)
	row.Consumer, row.LastRequest = consumer, last.UTC()
	return timedRow{TrafficRow: row}
}

// coverFailures raises the requests of a row to its failures. A request that ends during an export
// can have its reason in that one, and its duration in the next.
func coverFailures(row *api.TrafficRow, length time.Duration) {
	row.Requests = max(row.Requests, row.Failures)
	row.RequestsPerSecond = float64(row.Requests) / length.Seconds()
}

func compareRows(a, b api.TrafficRow) int {
	if a.Rest != b.Rest && a.Time.Equal(b.Time) {
		if a.Rest {
			return 1
		}
		return -1
	}
	return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Node, b.Node),
		cmp.Compare(a.Backend, b.Backend), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method), cmp.Compare(a.Revision, b.Revision),
		cmp.Compare(a.Status, b.Status), cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Consumer, b.Consumer))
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
		if c.Reason.Result(c.Status) == reason.ClientError {
			f.passedOn += c.N
		}
		f.statuses[c.Status] += c.N
		if c.Node != "" {
			f.nodes[c.Node] += c.N
		}
		if c.Backend != "" {
			f.backends[c.Backend] += c.N
		}
	}
	list := make([]api.ReasonCount, 0, len(causes))
	for c, f := range causes {
		out := api.ReasonCount{
			Reason: Describe(c.reason), Count: whole(f.n), PassedOn: whole(f.passedOn), Derived: c.derived,
			NodeCount: len(f.nodes), Nodes: append([]binnacle.NodeID{}, f.nodes.top(maxNamed)...), Backends: f.backends.top(maxNamed),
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
