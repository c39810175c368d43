package views

import (
	"maps"
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// A Rollup defines a metric that adds up the series of all gateways by a few labels. The views and
// the writer for remote engines both follow this definition.
type Rollup struct {
	Name, Help string

	signal tally.Signal
	// only selects among the attribute sets of the signal. It may be nil.
	only func(*tally.Key) bool
	by   dimensions
	sampling
}

// Rollups lists all roll-ups. The checkpoints of older versions name them by their index, so only append.
var Rollups = [...]Rollup{
	{
		Name:   binnacle.RollupGroup,
		Help:   "Duration of the requests that gateways served, rolled up by group, revision and outcome.",
		signal: tally.Responses, by: byRevision | byOutcome, sampling: fine,
	},
	{
		Name:   binnacle.RollupNode,
		Help:   "Duration of the requests that gateways served, rolled up by node.",
		signal: tally.Responses, by: byInstance | byRevision | byOutcome, sampling: plain,
	},
	{
		Name:   binnacle.RollupEndpoint,
		Help:   "Duration of the requests that gateways served, rolled up by endpoint.",
		signal: tally.Responses, by: byRoute | byRevision | byOutcome, sampling: plain,
	},
	{
		Name:   binnacle.RollupBackend,
		Help:   "Duration of the calls that gateways made, rolled up by backend.",
		signal: tally.Calls, only: hasBackend, by: byBackend | byRevision | byOutcome, sampling: fine,
	},
	{
		Name:   binnacle.RollupNodeBackend,
		Help:   "Duration of the calls that gateways made, rolled up by node and backend.",
		signal: tally.Calls, only: hasBackend, by: byInstance | byBackend | byRevision | byOutcome, sampling: plain,
	},
	{
		Name:   binnacle.RollupNodeEven,
		Help:   "Duration of the requests that gateways served, by node, for charts.",
		signal: tally.Responses, by: byInstance | byOutcome, sampling: even,
	},
	{
		Name:   binnacle.RollupEndpointEven,
		Help:   "Duration of the requests that gateways served, by endpoint, for charts.",
		signal: tally.Responses, by: byRoute | byRevision | byOutcome, sampling: fine,
	},
	{
		Name:   binnacle.RollupNodeBackendEven,
		Help:   "Duration of the calls that gateways made, by node and backend, for charts.",
		signal: tally.Calls, only: hasBackend, by: byInstance | byBackend | byOutcome, sampling: even,
	},
	{
		Name:   binnacle.RollupEndpointIrregular,
		Help:   "Failed requests by reason, redirects and empty responses, by endpoint.",
		signal: tally.ExplainedResponses, by: byRoute | byRevision | byStatus | byReason, sampling: plain,
	},
	{
		Name:   binnacle.RollupNodeIrregular,
		Help:   "Failed requests by reason, redirects and empty responses, by node.",
		signal: tally.ExplainedResponses, by: byInstance | byRevision | byStatus | byReason, sampling: plain,
	},
	{
		Name:   binnacle.RollupFailedRequests,
		Help:   "Failed requests by node, endpoint, reason and the backend to blame.",
		signal: tally.ExplainedResponses, only: hasReason, by: byInstance | byRoute | byBackend | byStatus | byReason, sampling: plain,
	},
	{
		Name:   binnacle.RollupFailedCalls,
		Help:   "Failed calls by node, backend and reason.",
		signal: tally.ExplainedCalls, by: byInstance | byBackend | byReason, sampling: plain,
	},
	{
		Name:   binnacle.RollupErrorStatuses,
		Help:   "Calls with a status from 400 on or without a response, by node and backend.",
		signal: tally.Calls, only: hasErrorStatus, by: byInstance | byBackend | byStatus, sampling: plain,
	},
}

func hasBackend(k *tally.Key) bool { return k.Backend != "" }
func hasReason(k *tally.Key) bool  { return k.Reason != "" }

func hasErrorStatus(k *tally.Key) bool {
	return k.Outcome != binnacle.OK && (k.Status == 0 || k.Status >= http.StatusBadRequest)
}

// sampling says when a roll-up has samples.
type sampling struct {
	every int64
	// stamp delays each sample. A window excludes a sample at its very start, so a rate would have to
	// extrapolate there.
	stamp int64
	// lead is how long a series is flat before it increases. Up to that window, the rates of
	// series that begin and end add up to the rate of their sum.
	lead int64
}

var (
	plain = sampling{every: traffic.Step}
	even  = sampling{every: traffic.Step, stamp: 1}
	// Roll-ups without nodes have few series, so they can follow the exports of a bake.
	fine = sampling{every: 2 * traffic.Second, stamp: 1, lead: traffic.Minute}
)

// rollups has the elements of Rollups by name.
var rollups = func() map[string]*Rollup {
	byName := map[string]*Rollup{}
	for i := range Rollups {
		byName[Rollups[i].Name] = &Rollups[i]
	}
	return byName
}()

// RollupNames returns the names of all roll-ups.
func RollupNames() []string { return slices.Sorted(maps.Keys(rollups)) }

// Counts reports whether r adds up the series with a meaning. Other services than gateways are only in
// the roll-ups by node.
func (r *Rollup) Counts(m *rowstore.Meaning) bool {
	if m.Signal == tally.ServiceResponses {
		return r.signal == tally.Responses && r.has(byInstance)
	}
	return m.Signal == r.signal && (r.only == nil || r.only(&m.Key))
}

// IsCounter reports whether r is a counter. Otherwise it is a histogram of durations.
func (r *Rollup) IsCounter() bool { return !r.has(byOutcome) }

// IsEven reports whether r is meant for the rates of charts.
func (r *Rollup) IsEven() bool { return r.stamp != 0 }

// Every returns the time between two samples.
func (r *Rollup) Every() int64 { return r.every }

// Stamp returns how long after a multiple of Every a sample stands.
func (r *Rollup) Stamp() int64 { return r.stamp }

func (r *Rollup) layout() *rowstore.AttrSet {
	if r.IsCounter() {
		return &rowstore.AttrSet{Kind: rowstore.KindCounter}
	}
	return rowstore.DurationLayout
}
