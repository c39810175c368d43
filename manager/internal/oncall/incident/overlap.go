package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// Two episodes can select the same stored requests. Those belong to the episode that has their reason. If both or
// neither have it, they belong to the earlier episode of an incident for as long as that lasts.

// A rival is the question of another episode with some of the same endpoints.
type rival struct {
	question
	isEarlier bool
}

// relate tells the questions about their rivals. Those of one incident are in the order of their episodes.
func relate(list []question) {
	for i := range list {
		q := &list[i]
		for j, other := range list {
			if j != i && q.sharesEndpoint(&other) {
				other.rivals = nil
				q.rivals = append(q.rivals, rival{other, other.in == q.in && j < i})
			}
		}
	}
}

func (q *question) sharesEndpoint(other *question) bool {
	for endpoint := range other.endpoints {
		if _, isShared := q.endpoints[endpoint]; isShared {
			return true
		}
	}
	return false
}

// steps returns the start of an episode's first step, and the end of its last. The end is zero while it lasts.
func (q *question) steps() (since, until time.Time) {
	return q.since.Truncate(tally.Step), q.until.Add(tally.Step - 1).Truncate(tally.Step)
}

// hasReason reports whether the responses with a key, a status and a reason have a symptom of an episode.
func (q *question) hasReason(k tally.Key, status int, why reason.Reason) bool {
	return slices.ContainsFunc(q.scopes, func(s history.Scope) bool {
		isOfBackend := s.Place.Backend == "" || k.Backend == "" || s.Place.Backend == k.Backend
		return isOfBackend && s.Place.Consumer == "" && s.Symptom.Matches(status, why)
	})
}

// isOfRival reports whether another episode counts some responses of the step that begins at a time.
func (q *question) isOfRival(step time.Time, k tally.Key, status int, why reason.Reason) bool {
	hasReason := q.hasReason(k, status, why)
	return slices.ContainsFunc(q.rivals, func(r rival) bool {
		since, until := r.steps()
		_, hasEndpoint := r.endpoints[harm.EndpointOf(k)]
		if !hasEndpoint || step.Before(since) || (!until.IsZero() && !step.Before(until)) {
			return false
		}
		if r.hasReason(k, status, why) {
			return !hasReason || r.isEarlier
		}
		return !hasReason && r.isEarlier && r.isOfFailures && failures.Is(status, why)
	})
}

// isCountedByRival reports whether an episode has ended within an earlier one that the store has counted. The
// requests that its own count lacks are then in that one.
func (e *episode) isCountedByRival() bool {
	return !e.lasts() && slices.ContainsFunc(e.figures.asked.rivals, func(r rival) bool {
		outlasts := r.of.lasts() || !r.of.Until.Before(e.Until)
		return r.isEarlier && r.of.isMeasured && outlasts
	})
}

// edges divides a range where rivals begin or end.
func (q *question) edges(since, until time.Time) []time.Time {
	var inner []time.Time
	for _, r := range q.rivals {
		began, ended := r.steps()
		inner = append(inner, began, ended)
	}
	inner = slices.DeleteFunc(inner, func(t time.Time) bool { return !t.After(since) || !t.Before(until) })
	slices.SortFunc(inner, time.Time.Compare)
	return slices.Concat([]time.Time{since}, slices.CompactFunc(inner, time.Time.Equal), []time.Time{until})
}
