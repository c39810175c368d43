package alerting

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// An all-clear tells people that an incident is over, or that only a warning is left of it. This file says when one
// is due. Chats get it as a message, and it ends an acknowledgement.

// AllClearAfter returns how long the harm of an incident must be over before its all-clear. A cause that flaps faster
// makes no messages. The time doubles with each return, and stays below ReopenWithin.
func AllClearAfter(returns int) time.Duration {
	const first, maxDoublings = 90 * time.Second, 2

	return first << min(max(returns, 0), maxDoublings)
}

// OutageOf returns the critical episode of an incident that lasts, or else the one that ended last, or zero.
func OutageOf(in *api.Incident) (outage api.IncidentEpisode) {
	for _, p := range in.Episodes {
		isLater := p.Until.IsZero() || (!outage.Until.IsZero() && p.Until.After(outage.Until))
		if p.Severity == api.Critical && p.Groups == nil && (outage.Severity == "" || isLater) {
			outage = p
		}
	}
	return outage
}

// RecoveredAt returns the end of an incident's outage if a warning has outlasted it, and otherwise zero. It also
// returns zero if requests have begun to fail in another way since.
func RecoveredAt(in *api.Incident) time.Time {
	const (
		// A warning that ends within this time of the outage has ended with it.
		together = 20 * time.Second
		// The last export of one fault can be the first of the next.
		shared = 30 * time.Second
	)

	outage := OutageOf(in)
	isOutlasted := in.Until.IsZero() || in.Until.Sub(outage.Until) > together
	hasNewFault := slices.ContainsFunc(in.Episodes, func(p api.IncidentEpisode) bool {
		followsOutage := p.Since.After(outage.Since) && p.Since.After(outage.Until.Add(-shared))
		return p.Kind == api.IncidentFailing && followsOutage
	})
	if !isOutlasted || hasNewFault {
		return time.Time{}
	}
	return outage.Until
}
