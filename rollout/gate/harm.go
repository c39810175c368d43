package gate

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Responses tells a cohort's responses apart by their reasons and kinds. It is zero where the
// revision is not in question.
type Responses struct {
	Total      float64 `json:"total,omitempty"`
	Incomplete float64 `json:"incomplete,omitempty"`
	Empty      float64 `json:"empty,omitempty"`
	Redirects  float64 `json:"redirects,omitempty"`
	// Reasons counts the requests that were not served in full, by reason.
	Reasons map[string]float64 `json:"reasons,omitempty"`
	// Calls and FailedCalls count calls to backends. They are not split by endpoint.
	Calls       float64 `json:"calls,omitempty"`
	FailedCalls float64 `json:"failed_calls,omitempty"`
}

// scaled converts a count of t.Responses to the requests of t.
func (t Tally) scaled(n float64) float64 {
	if t.Responses.Total <= 0 {
		return 0
	}
	return n / t.Responses.Total * t.Requests
}

// failed counts the errors and the incomplete responses. They are harm on any endpoint.
func (t Tally) failed() Counts {
	return Counts{t.Requests, min(t.Requests, t.Errors+t.scaled(t.Responses.Incomplete))}
}

// harmed adds the responses that are harm only where they were not usual before. Empty
// responses and redirects count only if the control's are known too.
func (t Tally) harmed(s Sides) Counts {
	c := t.failed()
	c.Bad += t.Client
	if s.Control.Responses.Total+s.Baseline.Responses.Total > 0 {
		c.Bad += t.scaled(t.Responses.Empty + t.Responses.Redirects)
	}
	c.Bad = min(c.Bad, c.Requests)
	return c
}

// Harmed counts the requests of a baseline that were not served as usual.
func (t Tally) Harmed() Counts { return t.harmed(Sides{Baseline: t}) }

func (c Counts) plus(d Counts) Counts { return Counts{c.Requests + d.Requests, c.Bad + d.Bad} }

// cause returns what the canary has most in excess of its control, as a value of --expect and
// as a phrase. Both are empty if the nodes do not say.
func cause(s Sides) (expect, phrase string) {
	control := s.Control.Responses
	if control.Total == 0 {
		control = s.Baseline.Responses
	}
	shares := func(r Responses) map[string]float64 {
		out := map[string]float64{api.ExpectEmpty: r.Empty, api.ExpectRedirects: r.Redirects}
		maps.Copy(out, r.Reasons)
		for name := range out {
			out[name] /= max(r.Total, 1)
		}
		return out
	}
	have, usual, most := shares(s.Canary.Responses), shares(control), 0.0
	for _, name := range slices.Sorted(maps.Keys(have)) {
		if excess := have[name] - usual[name]; excess > most {
			expect, most = name, excess
		}
	}
	switch expect {
	case "":
		return "", ""
	case api.ExpectEmpty:
		return expect, "empty responses"
	case api.ExpectRedirects:
		return expect, "redirects"
	}
	return expect, reason.Reason(expect).Describe().Text
}

// advice names the cause of a failed comparison, and the option that accepts it.
func advice(what string, s Sides) string {
	var expect, phrase string
	switch what {
	case whatSlow50, whatSlow99:
		expect = api.ExpectSlow
	case whatEmpty:
		expect = api.ExpectEmpty
	case whatRedirects:
		expect = api.ExpectRedirects
	case whatCalls:
		expect = api.ExpectFailedCalls
	case whatIncomplete:
		expect = string(reason.Incomplete)
	default:
		expect, phrase = cause(s)
	}
	if phrase != "" {
		phrase = "; cause: " + phrase
	}
	return fmt.Sprintf("%s; if this is intended, roll out with --expect %s", phrase, cmp.Or(expect, api.ExpectAnything))
}

// suspectEvidence is the log e-value from which gross harm is worth waiting for more requests.
var suspectEvidence = math.Log(3)
