package traffic

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/reason"
)

// maxNamed bounds the nodes and the backends that one reason names.
const maxNamed = 10

// key names a row. Only the fields that the query is by are set.
type key struct {
	group         binnacle.Group
	node          binnacle.NodeID
	backend       binnacle.BackendID
	method, route string
}

// row collects the numbers of one key.
type row struct {
	outcomes [binnacle.NumOutcomes]float64
	statuses tally[int]
	reasons  map[cause]*failures
	latency  *api.Latency
	split    *api.LatencySplit
}

// cause is a reason, and whether the manager derived it.
type cause struct {
	reason  reason.Reason
	derived bool
}

// failures counts the failures of a row that have one cause.
type failures struct {
	n        float64
	statuses tally[int]
	nodes    tally[binnacle.NodeID]
	backends tally[binnacle.BackendID]
}

// tally counts by key.
type tally[K cmp.Ordered] map[K]float64

// top returns the n keys with the highest counts, the highest first.
func (t tally[K]) top(n int) []K {
	keys := slices.SortedFunc(maps.Keys(t), func(a, b K) int { return cmp.Or(cmp.Compare(t[b], t[a]), cmp.Compare(a, b)) })
	return keys[:min(n, len(keys))]
}

func (r *reading) keyOf(p place) key {
	switch r.By {
	case api.ByGroup:
		return key{group: p.group}
	case api.ByNode:
		return key{node: p.node}
	case api.ByBackend:
		return key{backend: p.backend}
	case api.ByNodeBackend:
		return key{node: p.node, backend: p.backend}
	case api.ByEndpoint:
		return key{group: p.group, method: p.method, route: p.route}
	}
	return key{}
}

// row returns the row that the requests at p belong to, and adds it if necessary.
func (r *reading) row(p place) *row {
	k := r.keyOf(p)
	if r.rows[k] == nil {
		r.rows[k] = &row{statuses: tally[int]{}, reasons: map[cause]*failures{}}
	}
	return r.rows[k]
}

// addFailure counts f in its row, and returns where.
func (r *reading) addFailure(f failure) *failures {
	reasons, c := r.row(f.place).reasons, cause{f.reason, f.derived}
	sum := reasons[c]
	if sum == nil {
		sum = &failures{statuses: tally[int]{}, nodes: tally[binnacle.NodeID]{}, backends: tally[binnacle.BackendID]{}}
		reasons[c] = sum
	}
	sum.n += f.n
	sum.statuses[f.status] += f.n
	sum.nodes[f.node] += f.n
	return sum
}

func (r *reading) sortedRows() []api.TrafficRow {
	rows := make([]api.TrafficRow, 0, len(r.rows))
	for k, w := range r.rows {
		out := api.TrafficRow{
			Group: k.group, Node: k.node, Backend: k.backend, Method: k.method, Route: k.route,
			Errors: whole(w.outcomes[binnacle.Error]), ClientErrors: whole(w.outcomes[binnacle.ClientError]), Limited: whole(w.outcomes[binnacle.Limited]),
			Latency: w.latency, Split: w.split, Reasons: r.sortedReasons(w), Statuses: map[int]uint64{},
		}
		out.Requests = whole(w.outcomes[binnacle.OK]) + out.Errors + out.ClientErrors + out.Limited
		out.RequestsPerSecond = float64(out.Requests) / r.length().Seconds()
		for status, n := range w.statuses {
			out.Statuses[status] = whole(n)
		}
		for _, c := range out.Reasons {
			out.Failures += c.Count
		}
		rows = append(rows, out)
	}
	slices.SortFunc(rows, func(a, b api.TrafficRow) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Backend, b.Backend), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method))
	})
	return rows
}

func (r *reading) sortedReasons(w *row) []api.ReasonCount {
	list := make([]api.ReasonCount, 0, len(w.reasons))
	for c, f := range w.reasons {
		out := api.ReasonCount{
			Reason: Describe(c.reason), Count: whole(f.n), Derived: c.derived,
			NodeCount: len(f.nodes), Nodes: f.nodes.top(maxNamed), Backends: f.backends.top(maxNamed),
		}
		if r.side() == server {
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
