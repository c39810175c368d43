package tally

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// Consumers reads the count by consumer. It has only the requests with a verified consumer. They
// count as soon as their node has exported them. See consumers.Store.
type Consumers interface {
	Usage(context.Context, UsageQuery) (Usage, error)
}

// DetailAge is how long the count by consumer has nodes, revisions and steps of ten seconds.
const DetailAge = 3 * time.Hour

// ErrUsageQuery is wrapped by the errors of queries that make no sense, ask for detail that has
// expired, or have too many rows.
var ErrUsageQuery = errors.New("invalid query")

// UsageQuery says what to read. The range is [Since, Until), and a zero Until means now. Both
// ends move back to the finest steps that are still kept, but a step of ten seconds that has begun is included.
type UsageQuery struct {
	// Scope selects by Group, Revision, Node, Method, Route and Consumer. The revision is the one that
	// served a request.
	Scope
	// Groups, unless it is nil, limits the groups further.
	Groups []binnacle.Group
	// By may have ByConsumer, ByGroup, ByEndpoint, ByNode and ByRevision. Nodes and revisions,
	// here or in Scope, need a range within DetailAge, and their cost grows with its requests.
	By By
	// Every, unless it is zero, tells rows apart by time. It is rounded up to whole steps.
	Every        time.Duration
	Since, Until time.Time
	// Keep, unless it is nil, has the only keys that get rows of their own, without their times. The others
	// add up to one row with Rest in each step.
	Keep []UsageKey
}

// Usage is the traffic of consumers in a range.
type Usage struct {
	// Since, Until and Every are what was read.
	Since, Until time.Time
	Every        time.Duration
	// IncompleteSince is set if reports of the range are late or lost. Counts before it are whole.
	IncompleteSince time.Time
	// Rows is not ordered. Keys without requests have no row.
	Rows []UsageRow
}

// UsageKey has only the fields that a query tells apart.
type UsageKey struct {
	// Consumer is empty for the others: those beyond the bound, and those that were erased.
	Consumer      string
	Group         binnacle.Group
	Method, Route string
	Node          binnacle.NodeID
	Revision      binnacle.Revision
	// Time is the start of the row's step.
	Time time.Time
	// Rest marks the sum of the keys that UsageQuery.Keep lacks.
	Rest bool
}

// UsageRow is the traffic of one key.
type UsageRow struct {
	UsageKey
	usage.Counts
	// Last is the time of the row's last request.
	Last time.Time
	// FirstSeen and LastSeen are the consumer's first and last request to the query's groups, at
	// any endpoint and time. They need ByConsumer. All three times are up to Step late.
	FirstSeen, LastSeen time.Time
}

// Subtract removes some requests of a consumer from r, but not their durations. No count falls below zero,
// although a request at the end of a step can be in different steps of the two stores.
func (r *Row) Subtract(result usage.Result) {
	n := float64(result.N)
	outcomes := []binnacle.Outcome{binnacle.OutcomeOf(result.Status, "")}
	switch result.Reason {
	case reason.Truncated:
		outcomes = slices.Insert(outcomes, 0, binnacle.Error)
	case reason.RateLimit, reason.RateLimitShare:
		outcomes = slices.Insert(outcomes, 0, binnacle.Limited)
	}
	left := n
	for _, o := range outcomes {
		taken := min(left, r.Outcomes[o])
		r.Outcomes[o] -= taken
		left -= taken
	}

	if r.Statuses[result.Status] > n {
		r.Statuses[result.Status] -= n
	} else {
		delete(r.Statuses, result.Status)
	}

	// It is not known at which nodes and backends the remaining failures of this kind were, so they become one count.
	remaining := Count{Key: Key{Status: result.Status, Reason: result.Reason}, N: -n}
	var others []Count
	for _, f := range r.Failures {
		if f.Reason == result.Reason && f.Status == result.Status && !f.Derived {
			remaining.N += f.N
		} else {
			others = append(others, f)
		}
	}
	r.Failures = others
	if remaining.N > 0 {
		r.Failures = append(r.Failures, remaining)
	}
}
