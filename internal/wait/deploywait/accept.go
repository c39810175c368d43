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
	case d.Result == api.VerdictFail && w.accepts(d.Harm):
		d.Result = api.VerdictInconclusive // The verdict has ended before it could rule out other harm.
		d.Reason = "the only harm so far was accepted: " + d.Reason
	}
	return d
}

// accepts reports whether there is harm, and all of it was meant.
func (w Wait) accepts(harm []api.DeployFinding) bool {
	// A list of this length may have left some out.
	const maxFindings = 20

	kinds := map[string]string{"vanished": api.ImpactEndpointRemoved, "rejecting": api.ImpactEndpointRestricted}
	isUnmeant := func(f api.DeployFinding) bool { return !w.Accepts(kinds[f.What], f.Endpoint) }
	return len(harm) > 0 && len(harm) < maxFindings && !slices.ContainsFunc(harm, isUnmeant)
}
