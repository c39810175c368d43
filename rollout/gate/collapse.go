package gate

import (
	"fmt"
	"math"
)

const (
	// collapseRequests is the least number of requests that shows a collapse.
	collapseRequests = 10
	// collapseEvidence is the e-value that a collapse needs.
	collapseEvidence = 1000
)

// Collapse is what a revision that has no gate did to the traffic.
type Collapse struct {
	// Reason describes the collapse. It is empty if there is none.
	Reason string
	// Suspected is set if most requests fail, but they are too few to be sure.
	Suspected bool
	// Doubt describes an endpoint that may hang, if that is the suspicion.
	Doubt string
	// Silent is set if requests were expected, but hardly any have been reported.
	Silent bool
	// Untested lists the changed endpoints without requests.
	Untested []string
}

// FindCollapse compares the canary with its baseline, for all traffic and for the endpoints
// that the revision affects. It finds only gross harm, because there is no control. stuck counts
// requests that wait for their response, beyond the usual number. length is the length of the
// canary's window divided by that of the baseline's.
func FindCollapse(l Look, stuck, length float64) Collapse {
	withRequests := served(l, nil)
	out := Collapse{Untested: l.Changes.untested(withRequests)}
	check := func(after, before Counts, where string, s Sides, peers float64) {
		// A burst of bad requests from some other client leaves the successful ones as many as before.
		displaced := after.Requests-after.Bad < length*(before.Requests-before.Bad)/2
		if out.Reason != "" || !displaced || !mostFail(after, before) {
			return
		}
		e := exactEvidence(after, before) - math.Log(peers)
		if after.Requests >= collapseRequests && e >= math.Log(collapseEvidence) {
			out.Reason = describeCollapse(after, where, s)
		}
		out.Suspected = out.Suspected || e >= suspectEvidence
	}
	all := l.All
	all.Canary.Errors = max(0, all.Canary.Errors-l.earlierErrors(""))
	after := all.Canary.harmed(all).plus(Counts{stuck, stuck})
	check(after, all.Baseline.harmed(all), "", all, 1)
	if out.Reason != "" && stuck > after.Bad/2 {
		out.Reason = fmt.Sprintf("%.0f of %.0f requests are still waiting for a response", stuck, after.Requests) + advice(whatSlow99, all)
	}
	watched := l.Changes.watched(withRequests)
	peers := l.Changes.peers(watched)
	for _, name := range watched {
		now, baseline := l.harmOn(name)
		if l.Changes.adds(name) { // no rate is known for it, so use the canary's
			baseline = withRequestsOf(baseline, now.Canary.Requests/length)
		}
		check(now.Canary, baseline, " to "+name, l.Endpoints[name], peers(name))
	}
	// Errors need no baseline to be harm.
	if errs := all.Canary.of(whatErrors); out.Reason == "" && errs.Requests >= minRequests && mostFail(errs, all.Baseline.of(whatErrors)) {
		out.Reason = describeCollapse(errs, "", all)
	}
	out.Silent = after.Requests < collapseRequests && all.Baseline.Requests >= minRequests
	return out
}

// withRequestsOf returns the share of c among n requests, unless c has fewer.
func withRequestsOf(c Counts, n float64) Counts {
	n = min(n, c.Requests)
	return Counts{n, n * c.Share()}
}

// mostFail reports whether more than half of the requests fail, and far more than before: twice
// as many, or so that a quarter of the successes is left.
func mostFail(after, before Counts) bool {
	return after.Share() > 0.5 && (after.Share() > 2*before.Share() || 1-after.Share() < (1-before.Share())/4)
}

func describeCollapse(c Counts, where string, s Sides) string {
	return fmt.Sprintf("%.0f of %.0f requests%s failed", c.Bad, c.Requests, where) + advice(whatHarmed, s)
}
