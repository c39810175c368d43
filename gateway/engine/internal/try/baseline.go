package try

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"slices"

	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/examples"
)

// This file decides whether the candidate is the cause of an example's failure.

// maxBaselineRuns bounds the search for what varies in the responses of a backend.
const maxBaselineRuns = 10

// excused reports whether the earlier configuration has each mismatch of a failed example too.
//
// It gets the responses that the candidate got. If it makes other calls, those would prove nothing.
// Then its own calls are sent, and only a mismatch that comes and goes is excused.
func (s Suite) excused(ctx context.Context, e Example, failed *exchange, pace *rate.Limiter) bool {
	if e.Before == nil || s.Baseline() == nil {
		return false
	}
	unchanged := e.Unchanged && failed.endpoint != nil && failed.Env.Path(failed.endpoint) == failed.Env.Path(e.Endpoint) // else another has taken its request
	seen := map[string]int{}
	for runs := 1; runs <= maxBaselineRuns; runs++ {
		x := s.Baseline().newExchange()
		x.recorded, x.unchanged = slices.Clone(failed.calls), unchanged
		r := s.run(ctx, x, *e.Before, pace)
		if unchanged || r.Outcome == api.ExampleUntested {
			return unchanged && r.Outcome != api.ExamplePassed
		}
		for _, mismatch := range x.mismatches {
			seen[mismatch]++
		}
		sameCalls := len(x.calls) == len(failed.calls) && !slices.ContainsFunc(x.calls, func(c *call) bool { return !slices.ContainsFunc(failed.calls, c.same) })
		if !slices.ContainsFunc(failed.mismatches, func(m string) bool { return seen[m] == 0 || seen[m] >= runs && !sameCalls }) {
			return true
		}
		if !r.Live {
			break
		}
	}
	return false
}

// same reports whether two calls ask the same.
func (c *call) same(other *call) bool {
	return c.method == other.method && c.url.String() == other.url.String() && bytes.Equal(c.request.body, other.request.body) &&
		maps.EqualFunc(c.request.header, other.request.header, slices.Equal)
}

// takeRecorded returns the candidate's call whose response c gets, or nil. A changed endpoint can
// cause a timeout or a refusal with the same call, as by its certificate, so those are not taken.
func (x *exchange) takeRecorded(c *call) *call {
	i := slices.IndexFunc(x.recorded, func(was *call) bool {
		if x.unchanged { // its calls can still differ, as in the choice of a host
			return was.sent && was.backend == c.backend
		}
		return was.sent && was.same(c) && was.whole && (was.response.status < http.StatusBadRequest || was.response.status >= http.StatusInternalServerError)
	})
	if i < 0 {
		return nil
	}
	was := x.recorded[i]
	x.recorded = slices.Delete(x.recorded, i, i+1)
	return was
}

// replay gives c what became of an earlier call.
func (x *exchange) replay(c, was *call, req *http.Request) (*http.Response, error) {
	if was.response.status == 0 {
		return nil, cmp.Or(was.err, context.DeadlineExceeded)
	}
	resp := respond(&examples.Response{Status: examples.Status(was.response.status)}, req)
	resp.Header, resp.ContentLength, resp.Body = was.response.header.Clone(), int64(len(was.response.body)), io.NopCloser(bytes.NewReader(was.response.body))
	return x.record(c, resp), nil
}
