package gate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// keptComparisons limits the endpoint comparisons that a verdict shows.
const keptComparisons = 20

const (
	controlNodes  = "nodes"
	controlBefore = "before"
	testName      = "mixture of sequential likelihood ratios over relative risk, given the number of bad requests at each look (e-value, valid at any number of looks); errors of all traffic also by the most powerful unconditional test against 2 points more, at 500, 2000, 8000 and 32000 requests, directed by the hours before where they are known"
	testBefore    = "mixture of likelihood ratios over relative risk, given the number of bad requests, against the same nodes before the step (e-value at each look); errors of all traffic also by Fisher's exact test at 500, 2000, 8000 and 32000 requests"
)

// conclude combines the comparisons into a result and its reason.
func (g *State) conclude(all []api.Comparison, l Look) (api.VerdictResult, string) {
	s := l.All
	control, name := s.Control.Requests, "control"
	if g.Before {
		control, name = s.Baseline.Requests, "the minutes before the step"
	}
	var failed, open []api.Comparison
	for _, c := range all {
		switch c.Result {
		case api.VerdictFail:
			failed = append(failed, c)
		case api.VerdictInconclusive:
			open = append(open, c)
		}
	}
	strongest := func(cs []api.Comparison) api.Comparison {
		return slices.MaxFunc(cs, func(a, b api.Comparison) int { return cmp.Compare(a.Evidence/a.Needed, b.Evidence/b.Needed) })
	}
	switch {
	case len(failed) > 0:
		worst := strongest(failed)
		if specific := slices.DeleteFunc(slices.Clone(failed), func(c api.Comparison) bool { return c.What == whatHarmed }); len(specific) > 0 {
			worst = strongest(specific) // it says how requests fail
		}
		reason := describe(worst)
		for status, n := range l.sides(worst.Endpoint).Canary.Status {
			if worst.What == whatHarmed && n > l.sides(worst.Endpoint).Canary.Requests/2 {
				reason += "; most have the status " + status
			}
		}
		if len(failed) > 1 {
			reason += "; worse by " + words.Count(len(failed)-1, "more comparison")
		}
		return api.VerdictFail, reason + advice(worst.What, l.sides(worst.Endpoint))
	case g.onlyGross() && len(open) == 0:
		return api.VerdictPass, fmt.Sprintf("earlier steps passed, and %.0f more requests show no major regression", s.Canary.Requests)
	case !g.onlyGross() && g.Before && s.Canary.Requests < EnoughRequests:
		return api.VerdictInconclusive, fmt.Sprintf("too few requests: %.0f on the canary; at least %d are needed", s.Canary.Requests, EnoughRequests)
	case !g.onlyGross() && !g.enough("", s.Canary.Requests, control):
		return api.VerdictInconclusive, fmt.Sprintf("too few requests: %.0f on the canary, %.0f on %s; at least %d are needed on each side", s.Canary.Requests, control, name, EnoughRequests)
	case len(open) > 0:
		return api.VerdictInconclusive, "a regression cannot be ruled out yet: " + describe(strongest(open))
	}
	reason := fmt.Sprintf("no regression found in %s of %.0f requests on the canary and %.0f on %s", words.Count(len(all), "comparison"), s.Canary.Requests, control, name)
	if control < EnoughRequests {
		reason += "; there are too few requests to compare latency"
	}
	return api.VerdictPass, reason
}

// describe formats one comparison for people.
func describe(c api.Comparison) string {
	what := map[string]string{
		whatErrors: "errors", what401: "401 responses", what403: "403 responses", what404: "404 responses",
		whatClient: "other client errors", whatAnyClient: "client errors",
		whatSlow50: "slow requests (over the p50)", whatSlow99: "slow requests (over the p99)",
		whatIncomplete: "incomplete responses", whatEmpty: "empty responses", whatRedirects: "redirects",
		whatCalls: "failed backend calls", whatHarmed: "failed requests",
	}[c.What]
	if c.Threshold > 0 {
		what += fmt.Sprintf(", slower than %.0f ms", c.Threshold*1e3)
	}
	where := ""
	if c.Endpoint != "" {
		where = " on " + c.Endpoint
	}
	control := "on the control"
	if c.What == whatHarmed {
		control += " and before the rollout"
	}
	return fmt.Sprintf("%s%s: %s of %.0f on the canary, %s of %.0f %s", what, where,
		percent(Counts(c.Canary)), c.Canary.Requests, percent(Counts(c.Control)), c.Control.Requests, control)
}

func percent(c Counts) string { return words.Number(100*c.Share(), 3) + " %" }

// selectEvidence returns the comparisons of all traffic, and the endpoint comparisons with the
// strongest evidence.
func selectEvidence(all []api.Comparison) (kept []api.Comparison, leftOut int) {
	var endpoints []api.Comparison
	for _, c := range all {
		if c.Endpoint == "" {
			kept = append(kept, c)
		} else {
			endpoints = append(endpoints, c)
		}
	}
	slices.SortStableFunc(endpoints, func(a, b api.Comparison) int { return cmp.Compare(b.Evidence/b.Needed, a.Evidence/a.Needed) })
	leftOut = max(0, len(endpoints)-keptComparisons)
	return append(kept, endpoints[:len(endpoints)-leftOut]...), leftOut
}
