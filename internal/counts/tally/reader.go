package tally

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
)

// Step is the interval at which roll-ups are written and nodes export.
const Step = 10 * time.Second

// Metrics evaluates PromQL. It may also implement Sources, Local and Progress.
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
	// ByConsumer and ByRevision are for a UsageQuery.
	ByConsumer
	ByRevision
)

// Scope selects traffic. Empty fields select everything.
type Scope struct {
	Group binnacle.Group
	// Revision selects the traffic of managed nodes while they ran it. The gateways' own series
	// have no revision, so those of RevisionNodes are read from RevisionSince on, if these are set.
	Revision      *binnacle.Revision
	RevisionNodes []binnacle.NodeID
	RevisionSince time.Time
	Nodes         []binnacle.NodeID
	// Calls selects the calls to backends, in place of the requests of clients. Backend
	// selects one host of those, and Route the calls that this route made.
	Calls         bool
	Backend       binnacle.BackendID
	Method, Route string
}

// Query says what to read. The range is (Since, Until].
type Query struct {
	Scope
	By           By
	Since, Until time.Time
	// Reasons reads the failures. Blame does so with their nodes, and with the backends that are
	// to blame; it does not select by revision.
	Reasons, Blame bool
	// AllStatuses adds the statuses below 400. Its cost grows with nodes times endpoints.
	AllStatuses bool
	Latency     bool
	// Smoothed takes the totals of calls from the roll-up without nodes. It has few series in a
	// large fleet, but is 11 seconds behind.
	Smoothed bool
}

// Reader reads the count. It is safe for concurrent use.
type Reader struct {
	Metrics Metrics
	// Recent shares results among reads that end at the newest step. It may be nil.
	Recent *Recent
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
func (r Reader) Read(ctx context.Context, q Query) (t Tally, err error) {
	rd := r.begin(q)
	if !q.Since.Before(q.Until) {
		return t, nil
	}
	if p, ok := r.Metrics.(Progress); ok {
		// It is asked first, and kept with the results that are shared.
		since, err := shared(ctx, rd, "incomplete "+string(q.Group), func() (time.Time, error) { return p.IncompleteSince(q.Group), nil })
		if err != nil {
			return t, err
		}
		if since.Before(q.Until) {
			t.IncompleteSince = since
		}
	}
	for _, part := range []struct {
		wanted bool
		read   func(context.Context) error
	}{{true, rd.readTotals}, {q.Reasons || q.Blame, rd.readReasons}, {q.AllStatuses, rd.readSuccesses}, {q.Latency, rd.readLatency}} {
		if part.wanted {
			if err := part.read(ctx); err != nil {
				return Tally{}, err
			}
		}
	}
	t.Rows = rd.rows
	return t, nil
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
	return row
}

// row returns the row that k belongs to, and adds it if necessary.
func (r *reading) row(k Key) *Row {
	k = r.keyOf(k)
	if r.rows[k] == nil {
		r.rows[k] = &Row{Statuses: map[int]float64{}}
	}
	return r.rows[k]
}

func (r *reading) needsNode() bool { return r.By&ByNode != 0 || r.Nodes != nil }

func (r *reading) needsEndpoint() bool {
	return r.By&ByEndpoint != 0 || r.Route != "" || r.Method != "" && !r.Calls
}

// rollups returns the histogram and the counter that have the labels which the query needs.
// Either is empty if there is none.
func (r *reading) rollups() (totals, irregular string) {
	switch {
	case r.Calls && r.needsEndpoint():
		return "", ""
	case r.Calls && r.Smoothed && !r.needsNode():
		return binnacle.RollupBackend, binnacle.RollupFailedCalls
	case r.Calls:
		return binnacle.RollupNodeBackend, binnacle.RollupFailedCalls
	case r.needsNode() && r.needsEndpoint():
	case r.needsNode():
		totals, irregular = binnacle.RollupNode, binnacle.RollupNodeIrregular
	default:
		totals, irregular = binnacle.RollupEndpoint, binnacle.RollupEndpointIrregular
	}
	if r.Blame {
		irregular = binnacle.RollupFailedRequests
	}
	return totals, irregular
}

func (r *reading) readTotals(ctx context.Context) (err error) {
	var totals []Count
	if rollup, _ := r.rollups(); rollup != "" {
		totals, err = r.counts(ctx, r.Calls, rollup+"_count")
	} else {
		totals, err = r.own().responses(ctx, r.Calls)
	}
	for _, c := range totals {
		if c.N > 0 {
			r.row(c.Key).Outcomes[c.Outcome] += c.N
		}
	}
	return err
}

func (r *reading) readSuccesses(ctx context.Context) error {
	responses, err := r.own().responses(ctx, r.Calls)
	for _, c := range responses {
		if c.N > 0 && c.Status > 0 && c.Status < 400 {
			r.row(c.Key).Statuses[c.Status] += c.N
		}
	}
	return err
}

// readReasons reads the counters for the time that they cover, and explains the rest from the
// gateways' own series.
func (r *reading) readReasons(ctx context.Context) error {
	_, rollup := r.rollups()
	before, counted := r.own(), *r
	if p, ok := r.Metrics.(Progress); ok && p.CountedSince().After(r.Since) {
		counted.Since = p.CountedSince()
	}
	if rollup != "" && counted.Since.Before(r.Until) {
		before.Until = counted.Since
		counts, err := counted.counts(ctx, r.Calls, rollup)
		if err != nil {
			return err
		}
		var statuses []Count
		if r.Calls {
			if statuses, err = counted.counts(ctx, true, binnacle.RollupErrorStatuses); err != nil {
				return err
			}
		}
		r.addIrregular(counts, statuses)
	}
	if !before.Since.Before(before.Until) {
		return nil
	}
	return before.explainOwn(ctx)
}

// addIrregular adds the results of a Report to the rows.
func (r *reading) addIrregular(counts, callStatuses []Count) {
	for _, c := range counts {
		switch {
		case !(c.N > 0):
		case c.Reason != "":
			row := r.row(c.Key)
			if row.Failures = append(row.Failures, c); !r.Calls && c.Status >= 400 {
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

// own returns the reading of the gateways' own series. It adds to the same rows.
func (r *reading) own() *reading {
	own := *r
	if r.RevisionSince.After(r.Since) {
		own.Since = r.RevisionSince
	}
	if own.Revision = nil; len(r.RevisionNodes) > 0 {
		own.Nodes = r.RevisionNodes
	}
	return &own
}

// explainOwn does for the gateways' own series what package activity does for each export.
func (r *reading) explainOwn(ctx context.Context) error {
	type process struct {
		Report
		sent Signals
	}
	type call struct {
		backend binnacle.BackendID
		route   string
	}
	processes, called := map[Key]*process{}, map[call]bool{}
	for s := range NumSignals {
		// The reported reasons of calls have no route, so those of one route are derived.
		if r.Calls && (!s.OfCalls() || s == FailedCalls && r.needsEndpoint()) {
			continue
		}
		counts, err := r.signal(ctx, s)
		if err != nil {
			return err
		}
		for _, c := range counts {
			id := Key{Node: c.Node, Process: c.Process}
			if processes[id] == nil {
				processes[id] = &process{}
			}
			processes[id].sent = processes[id].sent.With(s)
			if processes[id].Add(s, c); s == Calls {
				called[call{c.Backend, c.Route}] = true
			}
		}
	}
	for _, p := range processes {
		p.Explain(p.sent, func(b binnacle.BackendID, route string) bool { return called[call{b, route}] })
		if r.Calls {
			r.addIrregular(p.FailedCalls, p.ErrorStatuses)
		} else {
			r.addIrregular(p.Irregular, nil)
		}
	}
	return nil
}

func (r *reading) signal(ctx context.Context, s Signal) ([]Count, error) {
	switch s {
	case Responses:
		return r.responses(ctx, false, LabelStatus+`!~"[12].."`, labelOldStatus+`!~"[12].."`)
	case Calls:
		return r.responses(ctx, true)
	}
	return r.counts(ctx, s.OfCalls(), counters[s].stored)
}

// readLatency adds histograms to the rows, from a roll-up or else from the gateways' own series.
func (r *reading) readLatency(ctx context.Context) error {
	rollup, _ := r.rollups()
	selectors := []string{r.selector(r.Calls, rollup, binnacle.LabelOutcome+`!="`+binnacle.Limited.String()+`"`)}
	if rollup == "" {
		const served = labelErrorType + `!="` + binnacle.ErrorTypeLimit + `"`
		ours, stock := durations(r.Calls)
		r = r.own()
		selectors = []string{r.selector(r.Calls, ours, OfGateways, served), r.selector(r.Calls, stock, OfGateways)}
	}
	// The window takes in the sample before the range. Only a bake begins between two steps,
	// and it has a sample every two seconds.
	window := r.length() + Step
	if !r.Since.Truncate(Step).Equal(r.Since) {
		window = r.length() + 2*time.Second
	}
	for _, selector := range selectors {
		if len(r.rows) == 0 {
			break
		}
		v, err := r.query(ctx, fmt.Sprintf("sum by (%s) (increase(%s[%s]))", r.latencyLabels(), selector, promDuration(window)))
		if err != nil {
			return err
		}
		for _, sample := range v {
			k := keyOfLabels(sample.Metric)
			if row := r.rows[r.keyOf(k)]; row != nil && sample.H != nil && r.selects(r.Calls, k) {
				row.Latency = merge(row.Latency, sample.H)
			}
		}
	}
	return nil
}

// latencyLabels returns the labels that keyOf and selects need.
func (r *reading) latencyLabels() string {
	names := []string{binnacle.LabelGroup}
	if r.By&ByNode != 0 {
		names = append(names, binnacle.LabelInstance)
	}
	if r.Calls {
		names = append(names, LabelAddress, LabelPort, LabelRoute, labelStockRoute)
	} else if r.needsEndpoint() {
		names = append(names, LabelMethod, labelOldMethod, LabelRoute)
	}
	return strings.Join(names, ",")
}

// merge adds two histograms, of which a may be nil. If their kinds of buckets differ, it returns
// the one with more requests.
func merge(a, b *histogram.FloatHistogram) *histogram.FloatHistogram {
	if a == nil {
		return b
	}
	if sum, _, _, err := a.Copy().Add(b); err == nil {
		return sum
	}
	if a.Count > b.Count {
		return a
	}
	return b
}
