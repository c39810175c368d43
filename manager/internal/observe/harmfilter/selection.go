// Package harmfilter says which kept requests are those that an incident has counted. Incidents store such selections,
// and package requests searches for them.
package harmfilter

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A Selection has the requests of one kind that an episode has counted at some endpoints.
type Selection struct {
	Kind api.HarmKind `json:"kind"`
	// Since and Until bound the ends of the requests, because gateways count them then. A zero Until is no bound.
	Since time.Time `json:"since"`
	Until time.Time `json:"until,omitzero"`
	// Filters has what they share beside their kind.
	Filters api.Filters `json:"filters,omitempty"`
	// SlowerThan is the duration in seconds from which they are slow, or 0 if their gateways must say that.
	SlowerThan float64 `json:"slower_than,omitempty"`
	// Consumers has the filters that name consumers. Records have only their digests, so it is not stored.
	Consumers api.Filters `json:"-"`
}

// IsTraced reports whether spans tell the requests of a kind from others.
func IsTraced(kind api.HarmKind) bool { return kind != api.HarmMissing && kind != api.HarmEmpty }

// Query returns the search for the requests of s at any time. It undoes harm.KindOf.
func (s *Selection) Query() api.RequestQuery {
	const served = "served"

	q := api.RequestQuery{Filters: s.Filters}
	switch s.Kind {
	case api.HarmFailed:
		q.Result = string(reason.Failed)
		q.Filters = q.Filters.With(filter.Not+filter.Reason, string(reason.Incomplete))
	case api.HarmIncomplete:
		q.Reason = string(reason.Incomplete)
	case api.HarmUnanswered:
		q.Result = string(reason.Abandoned)
	case api.HarmRejected:
		q.Result = string(reason.Rejected)
	case api.HarmClientError:
		q.Result = string(reason.ClientError)
	case api.HarmRedirected:
		q.Result = served
		q.Status = "3xx"
		q.Filters = q.Filters.With(filter.Not+filter.StatusCode, "304")
	case api.HarmSlow:
		q.Result = served
		q.MinDuration = time.Duration(s.SlowerThan * float64(time.Second))
		q.Slow = s.SlowerThan == 0
		q.Filters = q.Filters.With(filter.Not+filter.StatusCode, "101") // A WebSocket lasts for as long as its client likes.
	}
	return q
}

// Selected is a count of an incident with what selects its requests.
type Selected struct {
	api.HarmCount
	// Any has the selections, of which a request must meet one.
	Any []Selection
	// Since and Until bound the starts of the requests. Until is zero while more can follow.
	Since, Until time.Time
}
