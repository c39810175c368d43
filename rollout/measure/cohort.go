package measure

import (
	"fmt"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/reason"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

const (
	// maxNamedNodes bounds the nodes that a query names. Larger cohorts are selected by
	// revision alone, and their status codes come from a sample of their nodes.
	maxNamedNodes = 64
	// lookback is how far to search for the last value of a series before a window.
	lookback = time.Hour

	labelMethod = "http_request_method"
	labelRoute  = "http_route"
	// rawServer has the status code, which roll-ups lack. Under this name it is a counter,
	// however histograms are stored.
	rawServer   = "http_server_request_duration_seconds_count"
	labelStatus = "http_response_status_code"
)

// Cohort is one side of a comparison: nodes of a group that run a revision.
type Cohort struct {
	Group    binnacle.Group
	Revision binnacle.Revision
	Nodes    []binnacle.NodeID // none, or too many, selects all nodes of the revision
	// Since is when the nodes began to run the revision, if that is known. Series without a
	// revision label are not read before it.
	Since time.Time
}

// Named reports whether queries select the cohort by its nodes, not only by revision.
func (s Cohort) Named() bool { return len(s.Nodes) > 0 && len(s.Nodes) <= maxNamedNodes }

// all selects roll-ups that add up to all of the cohort's traffic. They are written
// without delay, so they can be compared with other cohorts and with single endpoints.
// The roll-up by endpoint includes the requests that matched no route.
func (s Cohort) all() string {
	if s.Named() {
		return fmt.Sprintf(`%s{group=%q,revision="%d",instance=~%q}`, binnacle.RollupNode, s.Group, s.Revision, alternatives(s.Nodes))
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
	return fmt.Sprintf(`%s{group=%q,revision="%d"}`, binnacle.RollupGroup, s.Group, s.Revision)
}

// endpoints selects the roll-up by endpoint, which has no node label.
func (s Cohort) endpoints(more string) string {
	return fmt.Sprintf(`%s{group=%q,revision="%d"%s}`, binnacle.RollupEndpoint, s.Group, s.Revision, more)
}

// statuses selects the raw series that tell client errors apart.
func (s Cohort) statuses() string { return s.withStatus(strings.Join(namedStatuses, "|")) }

// namedStatuses are the client errors that gates compare by themselves.
var namedStatuses = []string{"401", "403", "404"}

func (s Cohort) withStatus(pattern string) string {
	return fmt.Sprintf(`%s{group=%q,instance=~%q,job!=%q,%s=~%q}`, rawServer, s.Group,
		alternatives(Sample(s.Nodes)), binnacle.ServiceAgent, labelStatus, pattern)
}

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

// rawSeriesOf names the series behind the comparisons that do not use the roll-ups of requests.
var rawSeriesOf = map[string]string{
	string(reason.Incomplete): reason.SeriesRequests, api.ExpectEmpty: rawEmpty, api.ExpectRedirects: rawServer,
	api.ExpectFailedCalls: binnacle.RollupNodeBackend,
}

// query returns the cohort's PromQL for a comparison. If to is set, the window ends
// then.
func (s Cohort) query(c *api.Comparison, from, to time.Time) string {
	selector := s.all()
	endpoint := ""
	if method, route, ok := strings.Cut(c.Endpoint, " "); ok {
		endpoint = fmt.Sprintf(`,%s=%q,%s=%q`, labelMethod, method, labelRoute, route)
	}
	switch name, raw := rawSeriesOf[c.What]; {
	case raw && c.What == api.ExpectFailedCalls:
		selector = s.raw(name, "")
	case raw:
		return increaseQuery(labelStatus, s.raw(name, endpoint), from, to)
	case c.Endpoint != "":
		selector = s.endpoints(endpoint)
	case gate.OfStatus(c.What) && len(s.Nodes) > 0:
		return increaseQuery(labelStatus, s.statuses(), from, to)
	}
	return increaseQuery(binnacle.LabelOutcome, selector, from, to)
}

// Sample returns as many of the nodes as a query can name.
func Sample(ids []binnacle.NodeID) []binnacle.NodeID { return ids[:min(len(ids), maxNamedNodes)] }
