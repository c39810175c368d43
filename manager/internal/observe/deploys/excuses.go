package deploys

import (
	"cmp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A verdict must not read better than its table. This file names the endpoints whose requests fail without
// counting against the deploy, and says why.

// A complaint is one symptom at one endpoint.
type complaint struct {
	endpoint string
	symptom  symptom
}

// The values of api.DeployFinding.Why. Each follows the word "because".
const (
	whyShared        = "the old processes had it too"
	whyOutage        = "its last requests before the deploy failed in the same way"
	whyBackendOutage = "the last calls to its backend "
	whyEnded         = "it was a burst that has ended"
	whyStrangers     = "the rejections came on top of the usual requests"
	whyDeniesAgain   = "it denies requests as it did before an earlier deploy"
	whyUsual         = "that is no more than before"
	whyUnproven      = "that is too little or too brief to prove harm"
	// whyReported marks the findings of the verdict that a trial follows up. They do count, so they are not listed.
	whyReported = "the verdict has it"
)

// excused returns the failures that are not among the harm, the most first, and the number of those that it leaves out.
// Most endpoints have some 4xx responses, so those are listed only if they have become far more common.
func (e *evidence) excused(harm []api.DeployFinding) (listed []api.DeployFinding, more int) {
	reference := sum(e.before)
	if e.isBeside {
		reference = sum(e.old)
	}
	for endpoint, fresh := range sum(e.new) {
		old := reference[endpoint]
		for _, s := range []symptom{failed, rejected} {
			why := e.why[complaint{endpoint, s}]
			isNotable := fresh.bad[s] > 0 && (s == failed || isFarMoreCommon(s, fresh, old))
			if !isEndpoint(endpoint) || !isNotable || why == whyReported {
				continue
			}
			f := e.finding(endpoint, s, fresh, old)
			isSame := func(other api.DeployFinding) bool { return other.Endpoint == f.Endpoint && other.What == f.What }
			if slices.ContainsFunc(harm, isSame) {
				continue
			}
			if i := slices.IndexFunc(e.shared, isSame); i >= 0 {
				f = e.shared[i] // It has the counts from the end of the old processes.
			}
			isKnown := s == failed && e.standsAt(endpoint)
			if why == "" && !isKnown && fresh.share(s) <= old.share(s) {
				why = whyUsual
			}
			f.Why = cmp.Or(why, whyUnproven)
			listed = append(listed, f)
		}
	}
	for _, f := range largest(e.shared) {
		if f.What == whatSlow {
			f.Why = whyShared
			listed = append(listed, f)
		}
	}
	sortFindings(listed)
	more = max(0, len(listed)-maxListed)
	return listed[:len(listed)-more], more
}

// describeExcused returns the clauses that end the reason of a deploy that has not failed.
func describeExcused(listed []api.DeployFinding, more int) string {
	var b strings.Builder
	for _, f := range listed[:min(len(listed), maxNamed)] {
		b.WriteString("; " + describe(f) + ", which does not count because " + f.Why)
	}
	if others := max(0, len(listed)-maxNamed) + more; others > 0 {
		b.WriteString("; not counted either: " + words.Count(others, "more finding"))
	}
	return b.String()
}
