package measure

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

const (
	// maxNamedNodes bounds the nodes that a query names. Larger cohorts are selected by
	// revision alone.
	maxNamedNodes = 64
	// lookback is how far the queries of a verdict search for a series' value before a window.
	// An idle one has a sample each minute, and one that has left memory begins at zero.
	lookback = 2 * time.Minute

	labelMethod = tally.LabelMethod
	labelRoute  = tally.LabelRoute
)

// Cohort is one side of a comparison: nodes of a group that run a revision.
type Cohort struct {
	Group    binnacle.Group
	Revision binnacle.Revision
	Nodes    []binnacle.NodeID // none, or too many, selects all nodes of the revision
	// Watched are the Nodes that export frequently. It is nil if all do.
	Watched []binnacle.NodeID
	// Since is when the nodes began to run the revision, if that is known. Series without a
	// revision label are not read before it.
	Since time.Time
}

// Named reports whether queries select the cohort by its nodes, not only by revision.
func (s Cohort) Named() bool { return len(s.Nodes) > 0 && len(s.Nodes) <= maxNamedNodes }

// watched returns the part of the cohort that exports frequently.
//
// A gate reads only that part of the control for all traffic. The rest would show a backend's outage up to ten
// seconds after the canary, which would be blamed for it. The canary is read whole, so that no harm is left out.
func (s Cohort) watched() Cohort {
	if s.Watched != nil {
		s.Nodes = s.Watched
	}
	return s
}

// sample returns the nodes whose own series are read.
func (s Cohort) sample() []binnacle.NodeID { return Sample(s.watched().Nodes) }

// scope selects the cohort's traffic.
func (s Cohort) scope() tally.Scope {
	scope := tally.OfGroup(s.Group)
	scope.Revision.Only = []binnacle.Revision{s.Revision}
	scope.RevisionNodes, scope.RevisionSince = s.Nodes, s.Since
	if s.Named() {
		scope.Node.Only = s.Nodes
	}
	return scope
}

// selector selects the cohort's series of a roll-up. byNode says that it has a node label.
func (s Cohort) selector(rollup string, byNode bool, more string) string {
	if byNode && s.Named() {
		more = fmt.Sprintf(`,instance=~%q%s`, alternatives(s.Nodes), more)
	}
	return fmt.Sprintf(`%s{group=%q,revision="%d"%s}`, rollup, s.Group, s.Revision, more)
}

// all selects roll-ups that add up to all of the cohort's traffic. They are written
// without delay, so they can be compared with other cohorts and with single endpoints.
// The roll-up by endpoint includes the requests that matched no route.
func (s Cohort) all() string {
	if s.Named() {
		return s.selector(binnacle.RollupNode, true, "")
	}
	return s.endpoints("")
}

// longRange is like all, but selects fewer series, for error rates over minutes or
// hours. Its counts are not comparable with others: the group's roll-up is smoothed
// and lags 11 seconds or more.
func (s Cohort) longRange() string {
	if s.Named() {
		return s.all()
	}
	return s.selector(binnacle.RollupGroup, false, "")
}

// endpoints selects the roll-up by endpoint, which has no node label.
func (s Cohort) endpoints(more string) string {
	return s.selector(binnacle.RollupEndpoint, false, more)
}

// namedStatuses are the client errors that gates compare by themselves.
var namedStatuses = []string{"401", "403", "404"}

// alternatives is a regular expression for ids, which hold no special character
// but the dot.
func alternatives(ids []binnacle.NodeID) string {
	parts := make([]string, len(ids))
	for i, id := range ids {
		parts[i] = strings.ReplaceAll(string(id), ".", `\.`)
	}
	return strings.Join(parts, "|")
}

// increaseQuery is PromQL for the exact increase between from and to, where increase()
// would extrapolate. A zero to means the time of the query.
func increaseQuery(by, selector string, from, to time.Time) string {
	end := selector
	if !to.IsZero() {
		end += " @ " + promTime(to)
	}
	return fmt.Sprintf("sum by (%s) (%s - (last_over_time(%s[%s] @ %s) or %[2]s * 0))", by, end, selector, promDuration(lookback), promTime(from))
}

func promDuration(d time.Duration) string { return fmt.Sprintf("%ds", int64(d.Seconds())) }
func promTime(t time.Time) string         { return fmt.Sprintf("%.3f", float64(t.UnixMilli())/1e3) }

// irregular has the matchers of the comparisons that count irregular responses.
var irregular = map[string]string{
	string(reason.Incomplete): fmt.Sprintf(`,%s=~"2..",%s!=""`, tally.LabelStatus, reason.Label),
	api.ExpectEmpty:           fmt.Sprintf(`,%s="true"`, tally.LabelEmpty),
	api.ExpectRedirects:       fmt.Sprintf(`,%s=~"3..",%s=""`, tally.LabelStatus, reason.Label),
}

// query returns the cohort's PromQL for a comparison. If to is set, the window ends
// then. at is the time of the verdict.
func (s Cohort) query(c *api.Comparison, from, to, at time.Time) string {
	selector := s.all()
	endpoint := ""
	if method, route, ok := strings.Cut(c.Endpoint, " "); ok {
		endpoint = fmt.Sprintf(`,%s=%q,%s=%q`, labelMethod, method, labelRoute, route)
	}
	matchers, isIrregular := irregular[c.What]
	if gate.OfStatus(c.What) && c.Endpoint == "" {
		matchers, isIrregular = fmt.Sprintf(`,%s=~%q`, tally.LabelStatus, strings.Join(namedStatuses, "|")), true
	}
	switch {
	case isIrregular:
		selector = s.selector(binnacle.RollupNodeIrregular, true, matchers)
		if c.Endpoint != "" {
			selector = s.selector(binnacle.RollupEndpointIrregular, false, endpoint+matchers)
		}
		// These series pause. One that returns or begins repeats its old value first.
		end := cmp.Or(to, at)
		within := fmt.Sprintf("%s[%s] @ %s", selector, promDuration(max(end.Sub(from), time.Second)), promTime(end))
		return fmt.Sprintf("sum by (%s) (last_over_time(%s) - (last_over_time(%s[%s] @ %s) or min_over_time(%[2]s)))",
			tally.LabelStatus, within, selector, promDuration(lookback), promTime(from))
	case c.What == api.ExpectFailedCalls:
		selector = s.selector(binnacle.RollupNodeBackend, true, "")
	case c.Endpoint != "":
		selector = s.endpoints(endpoint)
	}
	return increaseQuery(binnacle.LabelOutcome, selector, from, to)
}

// SampleSize is the most nodes that Sample returns.
const SampleSize = maxNamedNodes

// Sample returns as many of the nodes as a query can name.
func Sample(ids []binnacle.NodeID) []binnacle.NodeID { return ids[:min(len(ids), maxNamedNodes)] }
