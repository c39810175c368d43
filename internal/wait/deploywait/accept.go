package deploywait

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// forJob returns a deploy with the result that it has for this job. The result is empty while the job must wait.
func (w Wait) forJob(d api.Deploy) api.Deploy {
	switch {
	case d.Result == api.VerdictPass && !d.Renewed.IsZero() && !d.Started.Before(w.Since):
		d.Result = api.VerdictInconclusive // The pass may be that of its rollback.
		d.Reason = "its processes were replaced at " + w.Clock(d.Renewed) + ", and only their successors have passed"
	case d.Result == api.VerdictFail && len(d.Harm) > 0 && w.accepts(d.Harm):
		d.Result, d.Reason = w.afterAcceptedHarm(d)
	}
	return d
}

// afterAcceptedHarm returns the result of a deploy whose verdict has only findings that the job has accepted.
func (w Wait) afterAcceptedHarm(d api.Deploy) (_ api.VerdictResult, reason string) {
	rest := d.FollowUp
	switch {
	case rest == nil: // Earlier versions have stored no follow-up.
		return api.VerdictInconclusive, "the only harm so far was accepted: " + d.Reason
	case rest.Result == api.VerdictFail || !w.accepts(rest.Harm):
		return api.VerdictFail, rest.Reason + "; accepted: " + d.Reason
	case rest.Result == "":
		return "", "the only harm so far was accepted: " + d.Reason + "; at the other endpoints: " + rest.Reason
	}
	return api.VerdictInconclusive, "the only harm was accepted: " + d.Reason + "; at the other endpoints: " + rest.Reason
}

// accepts reports whether all of some harm was meant.
func (w Wait) accepts(harm []api.DeployFinding) bool {
	// A list of this length may have left some out.
	const maxFindings = 20

	isUnmeant := func(f api.DeployFinding) bool { return f.Impact() == "" || !w.Accepts(f.Impact(), f.Endpoint) }
	return len(harm) < maxFindings && !slices.ContainsFunc(harm, isUnmeant)
}
