package deploys

import (
	"math"

	"github.com/binnacle-project/binnacle/api"
)

// A browser whose preflight is refused sends nothing more, so no endpoint shows its harm. Preflights seldom
// have a route, which makes the refused ones look like a scanner's. Only the end of the answered ones tells them apart.

// refusedOf counts the preflights that have not been answered.
func refusedOf(c counts) float64 { return c.bad[failed] + c.bad[rejected] }

func answeredIn(t traffic) float64 { return t[preflights].requests - refusedOf(t[preflights]) }

// lostPreflights returns a finding if the new processes refuse the preflights that the old ones answered.
// isSuspect says that they may do so, and that it is too early to tell.
func (t *trial) lostPreflights() (found []api.DeployFinding, isSuspect bool) {
	first := len(t.new)
	for first > 0 && answeredIn(t.new[first-1]) == 0 {
		first--
	}
	looks := len(t.new) - first
	fresh, beside, usual := sum(t.new[first:]), sum(t.old[first:]), sum(t.before)
	refused := refusedOf(fresh[preflights])
	if refused < minBad || answeredIn(usual) == 0 || t.oldOnesRefused() {
		return nil, false
	}

	// The new processes would have had their part of the usual ones. A scanner's are no more than usual, or come on top.
	part := fresh.everything() / (fresh.everything() + beside.everything())
	scale := part * float64(looks) / float64(len(t.before))
	expected := min(answeredIn(usual)*scale, refused-refusedOf(usual[preflights])*scale)
	chance := max(math.Exp(-expected), math.Pow(t.idleShare(answeredIn), float64(looks-1)))
	if chance >= certain || looks < t.looksToLast() {
		return nil, chance < suspect
	}
	return []api.DeployFinding{{
		Endpoint: preflights, What: whatUnanswered,
		New: api.Sample{Requests: fresh[preflights].requests, Bad: refused},
		Old: api.Sample{Requests: usual[preflights].requests, Bad: refusedOf(usual[preflights])},
	}}, false
}

// oldOnesRefused reports whether the old processes answered no preflights either at their end.
func (t *trial) oldOnesRefused() bool {
	end := sum(t.lastOldLooks())
	return answeredIn(end) == 0 && refusedOf(end[preflights]) >= minBad
}
