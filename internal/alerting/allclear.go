package alerting

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// An all-clear tells people that an incident is over, or that only a warning is left of it. This file says when one
// is due. Chats get it as a message, and it ends an acknowledgement.

// AllClearAfter returns how long the harm of an incident must be over before its all-clear. A cause that flaps faster
// makes no messages. The time doubles with each return, and stays below ReopenWithin.
func AllClearAfter(returns int) time.Duration {
	const first, maxDoublings = 90 * time.Second, 2

	return first << min(max(returns, 0), maxDoublings)
}

// SettlesWithin is how long after a message further causes can show that have begun with the harm in it.
const SettlesWithin = 2 * time.Minute

// OutageOf returns the critical episode of an incident that lasts, or else the one that ended last, or zero.
// One that a mark has lowered counts too, because it has not recovered.
func OutageOf(in *api.Incident) (outage api.IncidentEpisode) {
	for _, p := range in.Episodes {
		isLater := p.Until.IsZero() || (!outage.Until.IsZero() && p.Until.After(outage.Until))
		if (p.Severity == api.Critical || p.Marked.Lowered) && p.Groups == nil && (outage.Severity == "" || isLater) {
			outage = p
		}
	}
	return outage
}

// AllClearOf returns the end of an incident, or else that of its outage if only slow or missing requests are left. It
// also returns when the all-clear for that is due. Both are zero if there is no such end.
func AllClearOf(in *api.Incident) (end, due time.Time) {
	end = in.Until
	outage := OutageOf(in)
	if end.IsZero() && !outage.Until.IsZero() {
		end = outage.Until
		for _, p := range in.Episodes {
			isFurtherFault := p.Kind == api.IncidentFailing && p.Since.After(outage.Since)
			if isFurtherFault && p.Until.IsZero() {
				return time.Time{}, time.Time{}
			}
			if isFurtherFault {
				end = timerange.Later(end, p.Until)
			}
		}
	}
	if end.IsZero() {
		return end, end
	}
	return end, end.Add(AllClearAfter(in.Returns))
}
