package tally

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// Step is the interval at which nodes export, and the finest resolution of stored traffic.
const Step = 10 * time.Second

// Metrics evaluates PromQL. It may also implement Stored, Sources, Local and Progress.
type Metrics interface {
	Query(ctx context.Context, expr string, at time.Time) (promql.Vector, error)
	QueryRange(ctx context.Context, expr string, start, end time.Time, step time.Duration) (promql.Matrix, error)
}

// Sources is a Metrics over several stores, whose counts differ although their increases agree.
type Sources interface {
	// Source returns queries that all go to one store with the data since from.
	Source(from time.Time) instantQuery
}

// Local is a Metrics that reads increases in one pass. See metrics.Store.Increases.
type Local interface {
	Increases(ctx context.Context, selector string, since, until time.Time) ([]Increase, error)
}

// Progress says how far the count has come. See activity.Aggregator.
type Progress interface {
	CountedSince() time.Time
	IncompleteSince(binnacle.Group) time.Time
}

// By is a set of the dimensions that tell rows apart.
type By uint8

// The dimensions.
const (
	ByGroup By = 1 << iota
	ByNode
	ByEndpoint
	ByBackend
	// ByConsumer is only for a UsageQuery, and ByStatus and ByReason are not.
	ByConsumer
	ByRevision
	ByStatus
	ByReason
)

// Scope selects traffic. Empty fields select everything.
type Scope struct {
	// Filter selects by consumer only in a UsageQuery. A revision is the traffic of managed nodes while they ran it.
	filter.Filter
	// The gateways' own series have no revision, so those of RevisionNodes are read from RevisionSince
	// on, if these are set.
	RevisionNodes []binnacle.NodeID
	RevisionSince time.Time
	// Calls selects the calls to backends, in place of the requests of clients. Backend
	// selects hosts of those, and Route the calls that some routes made.
	Calls bool
}

// OfGroup returns the scope of one group, or of some of its nodes.
func OfGroup(g binnacle.Group, nodes ...binnacle.NodeID) Scope {
	scope := OfNodes(nodes...)
	scope.Group = filter.OfGroup(g)
	return scope
}

// OfNodes returns the scope of some nodes in any group. Without nodes, it has all.
func OfNodes(nodes ...binnacle.NodeID) Scope {
	return Scope{Filter: filter.Filter{Node: filter.Set[binnacle.NodeID]{Only: nodes}}}
}

// OfEndpoint returns the scope of an endpoint in some groups. An empty method or route stands for all.
func OfEndpoint(groups filter.Groups, method, route string) Scope {
	return Scope{Filter: filter.Filter{Group: groups, Method: filter.Is(method), Route: filter.IsRoute(route)}}
}

// Query says what to read. The range is (Since, Until].
type Query struct {
	Scope
	By           By
	Since, Until time.Time
	// Reasons reads the failures. Blame does so with their nodes, and with the backends that are
	// to blame.
	Reasons, Blame bool
	// Brief lets Blame leave out the nodes.
	Brief bool
	// AllStatuses adds the statuses below 400. Its cost grows with nodes times endpoints.
	AllStatuses bool
	Latency     bool
	// Smoothed takes the totals of calls from the roll-up without nodes. It has few series in a
	// large fleet, but is 11 seconds behind.
	Smoothed bool
	// Keep, unless it is nil, has the only keys that need rows of their own. The rest of the traffic is in
	// a few rows with meaningless keys, so a chart of a wide fleet does not cost a row per endpoint and step.
	Keep []Key
}

// Reader reads the count. It is safe for concurrent use.
type Reader struct {
	Metrics Metrics
	// Recent shares results among reads that end at the newest step. It may be nil.
	Recent *Recent
	// OfService says that the queries name a sender that is no gateway. Only its roll-ups have its requests.
	OfService bool

	// pinned holds the result of storedSince during one read, because expiry moves it.
	pinned time.Time
	// These say which exports the read lacks. Only reads that lack the same share results.
	incomplete, reported time.Time
	unexpected           uint64
}

// reading is one query while it is being answered.
type reading struct {
	Query
	Reader
	instant instantQuery
	rows    map[Key]*Row
}

func (r Reader) begin(q Query) *reading {
	rd := &reading{Query: q, Reader: r, instant: r.Metrics.Query, rows: map[Key]*Row{}}
	if several, ok := r.Metrics.(Sources); ok {
		rd.instant = several.Source(q.Since)
	}
	return rd
}

// Read returns exact counts, also over restarts and rollouts.
func (r Reader) Read(ctx context.Context, q Query) (Tally, error) {
	if !q.Since.Before(q.Until) {
		return Tally{}, nil
	}
	steps, err := r.ReadSteps(ctx, q, []time.Time{q.Since, q.Until})
	if err != nil {
		return Tally{}, err
	}
	return steps[0], nil
}

// ReadSteps is Read for each range between two edges, in place of the range of q.
func (r Reader) ReadSteps(ctx context.Context, q Query, edges []time.Time) ([]Tally, error) {
	q.Since, q.Until = edges[0], edges[len(edges)-1]
	r.pinned = r.storedSince()
	r.incomplete = r.incompleteSince(q.Group) // It is asked first, so the counts lack no more than it says.
	if r.Recent != nil && r.Store() != nil {
		r.reported, _ = r.Store().Reported(q.Selects)
		r.unexpected = r.Store().Unexpected()
	}
	asked, byReason := r.begin(q), q.By&ByReason != 0 || q.Reason.Narrows()
	q.Reasons = q.Reasons || byReason
	if byReason && !q.Calls {
		q.By |= ByStatus // Most statuses have one reason, which then has their latency.
	}
	steps, readings := make([]Tally, len(edges)-1), make([]*reading, len(edges)-1)
	for i := range steps {
		readings[i] = r.begin(q)
		steps[i].Rows = readings[i].rows
		if r.incomplete.Before(edges[i+1]) {
			steps[i].IncompleteSince = r.incomplete
		}
		for _, part := range r.elsewhere(edges[i], edges[i+1]) {
			old := *readings[i]
			old.Since, old.Until = part[0], part[1]
			if !old.Until.Equal(q.Until) {
				old.Recent = nil
			}
			if err := old.readSeries(r.besideStore(ctx)); err != nil {
				return nil, err
			}
			steps[i].NoRevisions = old.needsRevision() && old.mixesRevisions() && len(old.rows) > 0
		}
	}
	if store := r.Store(); store != nil {
		if err := (stored{readings[0], store, readings, edges}).read(ctx); err != nil {
			return nil, err
		}
	}
	for i := 0; byReason && i < len(steps); i++ {
		steps[i].Rows, steps[i].NoLatency = asked.splitByReason(steps[i].Rows)
	}
	return steps, nil
}

// incompleteSince returns the earliest time from which exports of some groups are missing, or the zero time.
func (r Reader) incompleteSince(groups filter.Set[binnacle.Group]) (since time.Time) {
	note := func(t time.Time) {
		if !t.IsZero() && (since.IsZero() || t.Before(since)) {
			since = t
		}
	}
	for _, g := range r.listGroups(groups) {
		if p, ok := r.Metrics.(Progress); ok {
			note(p.IncompleteSince(g)) // It asks the store, and adds the late requests that remote storage still lacks.
		} else if store := r.Store(); store != nil {
			note(store.IncompleteSince(g))
		}
	}
	return since
}

// listGroups returns groups that cover a set. The empty group stands for all.
func (r Reader) listGroups(set filter.Set[binnacle.Group]) []binnacle.Group {
	groups := slices.Clone(set.Only)
	if groups == nil {
		if !set.Narrows() || r.Store() == nil {
			return []binnacle.Group{""}
		}
		for k := range r.Store().SeenSenders() {
			if !slices.Contains(groups, k.Group) {
				groups = append(groups, k.Group)
			}
		}
	}
	return slices.DeleteFunc(groups, func(g binnacle.Group) bool { return !set.Has(g) })
}

// Counter returns the increase of each series of a gateway's own counter within the scope and
// range of q, also where it is zero. matchers are in PromQL.
func (r Reader) Counter(ctx context.Context, q Query, metric string, matchers ...string) ([]Count, error) {
	return r.begin(q).counts(ctx, q.Calls, metric, matchers...)
}

// keyOf returns the key of the row that k belongs to.
func (r *reading) keyOf(k Key) (row Key) {
	if r.By&ByGroup != 0 {
		row.Group = k.Group
	}
	if r.By&ByNode != 0 {
		row.Node = k.Node
	}
	if r.By&ByEndpoint != 0 {
		row.Method, row.Route = k.Method, k.Route
	}
	if r.By&ByBackend != 0 {
		row.Backend = k.Backend
	}
	if r.By&ByRevision != 0 {
		row.Revision = k.Revision
	}
	if r.By&ByStatus != 0 {
		row.Status = k.Status
	}
	if r.Keep != nil {
		r.blur(&row)
	}
	return row
}

// blur removes the node, the endpoint and the backend of a row, unless a key of Keep has them. Each is
// judged alone, because the store maps senders and their series separately.
func (r *reading) blur(row *Key) {
	var keepsNode, keepsEndpoint, keepsBackend bool
	for i := range r.Keep {
		kept := &r.Keep[i]
		keepsNode = keepsNode || kept.Node == row.Node
		keepsEndpoint = keepsEndpoint || kept.Route == row.Route && kept.Method == row.Method
		keepsBackend = keepsBackend || kept.Backend == row.Backend
	}
	if !keepsNode {
		row.Node = ""
	}
	if !keepsEndpoint {
		row.Method, row.Route = "", "(rest)" // The empty route is a key: that of unmatched requests.
	}
	if !keepsBackend {
		row.Backend = ""
	}
}

// row returns the row that k belongs to, and adds it if necessary.
func (r *reading) row(k Key) *Row {
	k = r.keyOf(k)
	if r.rows[k] == nil {
		r.rows[k] = &Row{Statuses: map[int]float64{}}
	}
	return r.rows[k]
}

func (r *reading) needsNode() bool { return r.By&ByNode != 0 || r.Node.Narrows() }

func (r *reading) needsEndpoint() bool {
	return r.By&ByEndpoint != 0 || r.Route.Narrows() || r.Method.Narrows() && !r.Calls
}

func (r *reading) needsStatus() bool { return r.By&ByStatus != 0 || r.Status.Narrows() }

func (r *reading) needsRevision() bool { return r.By&ByRevision != 0 || r.Revision.Narrows() }

// addIrregular adds the results of a Report to the rows.
func (r *reading) addIrregular(counts, callStatuses []Count) {
	for _, c := range counts {
		switch {
		case !(c.N > 0):
		case c.Reason != "":
			row := r.row(c.Key)
			row.Failures = append(row.Failures, c)
			if !r.Calls && c.Status >= 400 {
				row.Statuses[c.Status] += c.N
			}
		case r.Blame:
		case c.Empty:
			r.row(c.Key).Empty += c.N
		default:
			r.row(c.Key).Redirects += c.N
		}
	}
	for _, c := range callStatuses {
		if c.N > 0 {
			r.row(c.Key).Statuses[c.Status] += c.N
		}
	}
}

// merge adds two histograms, which may be nil. If their kinds of buckets differ, it returns
// the one with more requests.
func merge(a, b *histogram.FloatHistogram) *histogram.FloatHistogram {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if sum, _, _, err := a.Copy().Add(b); err == nil {
		return sum
	}
	if a.Count > b.Count {
		return a
	}
	return b
}
