package notify

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file keeps the messages about one group from hiding those about another.

// companionsWithin is how long a chat's first message about an incident waits for other groups with the same symptom.
// Their exports arrive at other moments of the same interval.
const companionsWithin = 9 * time.Second

func groupOf(a api.Alert) binnacle.Group { return binnacle.Group(a.Labels[binnacle.LabelGroup]) }

// untoldReturns returns the groups or the causes that are well again, unlike others of their incident, and of which a
// chat has not heard that yet.
func (e entry) untoldReturns(now time.Time) []alerting.Return {
	return slices.DeleteFunc(slices.Clone(e.returnedGroups), func(p alerting.Return) bool {
		return !p.Order.After(e.GroupReturned) || now.Before(p.AllClear)
	})
}

// isSucceededBy reports whether the label "incident" of an open conversation has passed to another group. groups has
// those whose alerts have it now. The conversation must end before that of the other group can begin.
func (e entry) isSucceededBy(groups []binnacle.Group) bool {
	return e.open() && alerting.IncidentOf(e.Alert) != "" && !alerting.IsOfSilentGateways(e.Alert) &&
		!slices.Contains(groups, groupOf(e.Alert))
}

// awaitedLocked returns the other groups whose incidents the first message of a conversation waits for.
func (r *receiver) awaitedLocked(e *entry, now time.Time) []binnacle.Group {
	if now.Sub(e.queued) >= companionsWithin {
		return nil
	}
	isReady := func(g binnacle.Group) bool {
		for _, other := range r.queue {
			hasIncident := alerting.IncidentOf(other.Alert) != "" && other.Incident.ID != "" && !other.over()
			if hasIncident && groupOf(other.Alert) == g {
				return true
			}
		}
		return !r.filter().hasGroup(g)
	}
	return slices.DeleteFunc(slices.Clone(e.companions), isReady)
}

// withFirstOfEachGroup leaves those notices to the next message that this one would only count, although it names no
// other alert of their group.
func withFirstOfEachGroup(batch []notice) []notice {
	if len(batch) <= maxChatAlerts {
		return batch
	}
	shown := batch[:maxChatAlerts:maxChatAlerts]
	counted := slices.DeleteFunc(slices.Clone(batch[maxChatAlerts:]), func(n notice) bool {
		isOfIncident := alerting.IncidentOf(n.Alert) != "" || n.isRetold
		isToldAsWell := slices.ContainsFunc(shown, func(other notice) bool {
			return groupOf(other.Alert) == groupOf(n.Alert) && other.Name() == n.Name()
		})
		return isOfIncident && !isToldAsWell
	})
	return append(shown, counted...)
}
