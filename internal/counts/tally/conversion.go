package tally

import (
	"net/http"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A Conversion has the counts of one endpoint that show how often a backend's 4xx became a 500. KrakenD does that
// unless its file says otherwise.
type Conversion struct {
	// ServerErrors counts the responses with a 5xx, and Candidates the 500s among them that a call can explain.
	ServerErrors, Candidates float64
	// PassedOn counts the responses that have a backend's 4xx.
	PassedOn float64
	// ClientCalls counts the calls that got a 4xx, and OtherCalls those that have failed in another way.
	ClientCalls, OtherCalls float64
}

// IsExplainedByCalls reports whether the calls know more than the reason of some responses. That lacks the backend's
// status, and all 500s in one export of a stock gateway have the same.
func IsExplainedByCalls(response Count) bool {
	return response.Derived || response.Reason == reason.BackendStatus
}

func isClientStatus(status int) bool {
	return status >= http.StatusBadRequest && status < http.StatusInternalServerError
}

// AddResponses adds some responses that have a reason.
func (c *Conversion) AddResponses(r Count) {
	if r.Status >= http.StatusInternalServerError {
		c.ServerErrors += r.N
	}
	switch {
	case r.Status == http.StatusInternalServerError && IsExplainedByCalls(r):
		c.Candidates += r.N
	case r.Reason == reason.BackendStatus && isClientStatus(r.Status):
		c.PassedOn += r.N
	}
}

// AddFailedCalls adds some calls that have failed.
func (c *Conversion) AddFailedCalls(call Count) {
	if isClientStatus(call.Status) {
		c.ClientCalls += call.N
	} else {
		c.OtherCalls += call.N
	}
}

// Converted estimates how many responses are a 500 for a backend's 4xx. Counts do not say which call belongs to which
// response, so the calls that have failed in other ways take their responses first.
func (c Conversion) Converted() float64 {
	return max(0, min(c.ServerErrors-c.OtherCalls, c.Candidates, c.ClientCalls-c.PassedOn))
}
