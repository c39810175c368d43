// Package tally is the one count of requests. It says what is counted (Key), gives failures
// their reasons and the backends to blame (Report), and reads the count for any scope and range
// (Reader).
//
// The Reader reads the store of traffic. For the times that this store lacks, it reads
// the roll-ups and the gateways' own series. The traffic API and gates use it, and incidents get
// the same counts as they arrive (Export).
package tally

import (
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Labels of roll-ups and of the gateways' series, beside those of package binnacle.
const (
	LabelMethod  = "http_request_method"
	LabelRoute   = "http_route"
	LabelStatus  = "http_response_status_code"
	LabelAddress = "server_address"
	LabelPort    = "server_port"
	// LabelDerived and LabelEmpty are "true" or absent. See Key.
	LabelDerived = "derived"
	LabelEmpty   = "empty"
	// LabelLate numbers the further series of a roll-up that have late requests.
	LabelLate = "late"
	// LabelOverflow marks the series in which an SDK counts all that exceeds its limit of series.
	LabelOverflow = "otel_metric_overflow"
)

// Key says which requests or calls are counted. Fields that do not apply are zero.
type Key struct {
	Group    binnacle.Group
	Revision binnacle.Revision
	Node     binnacle.NodeID
	Process  string
	// Method and Route name an endpoint. Route is empty for requests that matched none.
	Method, Route string
	// Backend is the host of a call, or the one to blame for a failed request.
	Backend binnacle.BackendID

	Outcome binnacle.Outcome
	// Status is 0 for a call without a response.
	Status    int
	ErrorType string
	Reason    reason.Reason
	// Derived says that the gateway reports no reasons, so Reason is inferred.
	Derived bool
	// Empty marks successful responses with a body of at most two bytes.
	Empty bool
}

// Count is the number of requests or calls with one key.
type Count struct {
	Key
	N float64
}

// IsRedirect reports whether a status sends the client elsewhere.
func IsRedirect(status int) bool { return status/100 == 3 && status != http.StatusNotModified }

// Tally is the traffic of a scope in a range.
type Tally struct {
	// Rows has only the fields of Query.By in its keys. Keys without traffic have no row.
	Rows map[Key]*Row
	// IncompleteSince is set while nodes have yet to deliver telemetry of the range. Counts
	// before it are whole.
	IncompleteSince time.Time
	// NoRevisions says that some counts could not be selected or told apart by revision.
	NoRevisions bool
	// NoLatency says that some rows lack it, because their reason shares a status with another.
	NoLatency bool
}

// Row is the traffic of one key.
type Row struct {
	Outcomes [binnacle.NumOutcomes]float64
	// Failures, Statuses, Empty and Redirects need Query.Reasons or Query.Blame. Statuses has
	// those from 400 on, and 0 for calls without a response.
	Failures []Count
	Statuses map[int]float64
	// Empty and Redirects are not read with Query.Blame.
	Empty, Redirects float64
	// Latency needs Query.Latency, and may be nil. It leaves out limited requests. Its
	// proportions are right, but its counts can be extrapolated.
	Latency *histogram.FloatHistogram
}

// Requests returns the sum of all outcomes.
func (r *Row) Requests() (n float64) {
	for _, v := range r.Outcomes {
		n += v
	}
	return n
}

// Slower estimates how many requests took longer than some seconds. It needs a Latency.
func (r *Row) Slower(seconds float64) float64 {
	share, _ := promql.HistogramFraction(seconds, math.Inf(1), r.Latency, "", posrange.PositionRange{})
	return share * (r.Requests() - r.Outcomes[binnacle.Limited])
}

// Total adds up all rows of some steps. It has no latency if a step lacks some.
func Total(steps []Tally) *Row {
	sum := &Row{Statuses: map[int]float64{}}
	for _, t := range steps {
		for _, row := range t.Rows {
			for o, n := range row.Outcomes {
				sum.Outcomes[o] += n
			}
			for status, n := range row.Statuses {
				sum.Statuses[status] += n
			}
			sum.Empty, sum.Redirects = sum.Empty+row.Empty, sum.Redirects+row.Redirects
			sum.Failures, sum.Latency = append(sum.Failures, row.Failures...), merge(sum.Latency, row.Latency)
		}
	}
	if slices.ContainsFunc(steps, func(t Tally) bool { return t.NoLatency }) {
		sum.Latency = nil
	}
	return sum
}
