package gate

import (
	"math"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// The kinds of comparisons.
const (
	whatErrors    = "errors"
	what401       = "client_errors_401"
	what403       = "client_errors_403"
	what404       = "client_errors_404"
	whatClient    = "client_errors_other"
	whatAnyClient = "client_errors"
	whatSlow50    = "slower_than_p50"
	whatSlow99    = "slower_than_p99"

	whatIncomplete = "incomplete"
	whatEmpty      = "empty"
	whatRedirects  = "redirects"
	whatCalls      = "failed_calls"
	whatHarmed     = "harmed" // see watch.go
)

// ofResponses lists the kinds that Responses provides. Such a comparison begins with the canary's
// first bad response, and needs no minimum of traffic for a pass, because not all gateways report them.
var ofResponses = []string{whatIncomplete, whatEmpty, whatRedirects, whatCalls}

// OfStatus reports whether a kind of comparison is about a single 4xx status.
func OfStatus(what string) bool { return strings.HasPrefix(what, whatAnyClient+"_4") }

// Tally counts what one cohort has served since the start of the window. It excludes
// requests refused by the fallback rate.
type Tally struct {
	Requests, Errors, Client float64
	// Status has client errors by status: 401, 403, 404.
	Status map[string]float64
	// Slow50 and Slow99 are requests over the thresholds.
	Slow50, Slow99 float64
	Responses      Responses `json:",omitzero"`
}

func (t Tally) of(what string) Counts {
	c := Counts{Requests: t.Requests}
	switch what {
	case whatErrors:
		c.Bad = t.Errors
	case what401, what403, what404:
		c.Bad = t.Status[strings.TrimPrefix(what, "client_errors_")]
	case whatClient:
		c.Bad = t.Client
		for _, n := range t.Status {
			c.Bad -= n
		}
	case whatAnyClient:
		c.Bad = t.Client
	case whatSlow50:
		c.Bad = t.Slow50
	case whatSlow99:
		c.Bad = t.Slow99
	case whatIncomplete:
		c = Counts{t.Responses.Total, t.Responses.Incomplete}
	case whatEmpty:
		c = Counts{t.Responses.Total, t.Responses.Empty}
	case whatRedirects:
		c = Counts{t.Responses.Total, t.Responses.Redirects}
	case whatCalls:
		c = Counts{t.Responses.Calls, t.Responses.FailedCalls}
	}
	// Statuses come from other series, which may be a moment ahead.
	c.Bad = min(max(c.Bad, 0), c.Requests)
	return c
}

// limits are the thresholds of a comparison, as differences between shares. effect
// is the smallest that can fail a gate. margin is the largest that a pass may leave
// unexcluded; at 1, a pass needs no evidence.
type limits struct{ effect, margin float64 }

func limitsOf(what string) limits {
	switch what {
	case whatErrors:
		return limits{0.005, 0.02}
	case whatSlow50:
		return limits{0.10, 0.25}
	case whatSlow99:
		return limits{0.02, 0.05}
	case whatIncomplete, whatCalls:
		return limits{0.01, 1}
	case whatEmpty, whatRedirects: // they depend on what clients ask for
		return limits{0.05, 1}
	}
	return limits{0.01, 0.05}
}

// grossLimits replace limitsOf in a last step without control nodes, once others have passed.
func grossLimits(what string) limits {
	switch what {
	case whatSlow50:
		return limits{math.Inf(1), 1}
	case whatSlow99:
		return limits{0.5, 1}
	}
	return limits{0.2, 1}
}

// onlyGross reports whether the gate stops only gross harm.
func (g *State) onlyGross() bool { return g.Before && g.Proven }

// compare evaluates one comparison on all looks so far. peers is that of its endpoint.
func (g *State) compare(r *run, s Sides, peers float64) api.Comparison {
	canary := r.Canary.since(r.Begin[0])
	control := r.Control.since(r.Begin[1])
	baseline := s.Baseline.of(r.What)
	c := api.Comparison{What: r.What, Endpoint: r.Endpoint, Needed: 1 / r.Alpha, Result: api.VerdictPass}
	latency := strings.HasPrefix(r.What, "slower")
	if latency {
		c.Threshold = g.Slow[r.Endpoint][0]
		if r.What == whatSlow99 {
			c.Threshold = g.Slow[r.Endpoint][1]
		}
	}
	e := r.trimmedEvidence()
	against := control
	if g.Before {
		control, against = baseline, baseline
	}
	if r.What == whatErrors || r.What == whatIncomplete || r.What == whatCalls {
		against = withFloor(against, s.Spell)
	}
	if g.Before {
		e = fixedEvidence(canary, against)
		if latency || slices.Contains(ofResponses, r.What) {
			e = min(e, fixedEvidence(r.trimmedCounts(canary), control))
		}
	} else if against.Bad > control.Bad {
		e = min(e, fixedEvidence(canary, against))
	}
	c.Canary, c.Control = api.Sample(canary), api.Sample(control)
	lim := limitsOf(r.What)
	if g.onlyGross() {
		lim = grossLimits(r.What)
	}
	enough := canary.Requests >= minRequests && control.Requests >= minRequests
	worse := enough && canary.Share()-against.Share() >= lim.effect
	failed := worse && e >= math.Log(c.Needed)
	if !failed && against.Bad > control.Bad && fixedEvidence(canary, control) >= math.Log(c.Needed) {
		c.Note = floorNote(s.Spell, control, g.Before)
	}
	if r.What == whatErrors && r.Endpoint == "" {
		if baseline.Requests > 0 && !g.Before {
			c.Baseline = (*api.Sample)(&baseline)
		}
		if n := len(g.Exact); n > 0 {
			x := g.Exact[n-1]
			c.Note = strings.TrimPrefix(c.Note+"; "+x.note(), "; ")
			c.Exact = x.evidence()
			failed = failed || x.Failed && (worse || !g.onlyGross())
		}
	}
	c.Evidence = math.Exp(min(e, 700))
	c.Upper = upperDifference(canary, control)
	switch {
	case failed:
		c.Result = api.VerdictFail
	case r.Endpoint == "" && lim.margin < 1 && !g.enough("", canary.Requests, control.Requests):
		c.Result = api.VerdictInconclusive
	case g.Before && r.Endpoint == "" && control.Requests < EnoughRequests && !latency && !g.onlyGross() && canary.Share()-control.Share() >= lim.effect:
		c.Result = api.VerdictInconclusive // so small a control may never prove it worse
	case worse && c.Evidence*suspicion >= c.Needed:
		c.Result = api.VerdictInconclusive
		c.Note = strings.TrimPrefix(c.Note+"; it looks worse, but the difference is not significant", "; ")
	case r.Endpoint != "" && c.Evidence < peers-1:
		// Among many endpoints, some always have too few requests for a narrow bound.
	case g.enough(r.Endpoint, canary.Requests, control.Requests) && c.Upper > margin(lim, r.Endpoint, control.Share()):
		c.Result = api.VerdictInconclusive
	}
	return c
}

// margin returns the largest upper bound that still passes. If bad answers are
// common, it grows to half the control's share, except for the errors of all
// traffic.
func margin(l limits, endpoint string, control float64) float64 {
	if l == limitsOf(whatErrors) && endpoint == "" {
		return l.margin
	}
	return max(l.margin, control/2)
}

// enough reports whether two cohorts are large enough to bound their difference. The time before
// a step gets no more requests, so all traffic is judged with what it has. Fewer of them only
// widen the bound, and without any the canary must be within the margin by itself.
func (g *State) enough(endpoint string, canary, control float64) bool {
	return canary >= EnoughRequests && (control >= EnoughRequests || g.Before && endpoint == "")
}
