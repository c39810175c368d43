package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// Two episodes can select the same stored requests. For example, the store does not say what the call of an
// incomplete response met. Such a failure belongs to the earlier episode for as long as that lasts.

// steps returns the start of an episode's first step, and the end of its last. The end is zero while it lasts.
func (q *question) steps() (since, until time.Time) {
	return q.since.Truncate(tally.Step), q.until.Add(tally.Step - 1).Truncate(tally.Step)
}

// ofStep returns the questions of the episodes that touch the step that begins at a time.
func ofStep(all []question, step time.Time) []question {
	return slices.DeleteFunc(slices.Clone(all), func(q question) bool {
		since, until := q.steps()
		return step.Before(since) || (!until.IsZero() && !step.Before(until))
	})
}

// at returns the question for the step that begins at a time. It has only the earlier episodes of that step.
func (q *question) at(step time.Time) *question {
	then := *q
	then.earlier = ofStep(q.earlier, step)
	return &then
}

// withLaterAt returns q with only the later episodes of a step. The search for an episode's start needs all of them,
// because it looks at the steps before that start.
func (q *question) withLaterAt(step time.Time) question {
	then := *q
	then.later = ofStep(q.later, step)
	then.earlier = slices.Clone(q.earlier)
	for i := range then.earlier {
		then.earlier[i].later = ofStep(then.earlier[i].later, step)
	}
	return then
}

// leavesToLater reports whether a later episode counts the failures with a key, a status and a reason.
func (q *question) leavesToLater(k tally.Key, status int, why reason.Reason) bool {
	return slices.ContainsFunc(q.later, func(next question) bool {
		return next.selects(k, anyConsumer, func(s *harm.Symptom) bool { return s.Matches(status, why) })
	})
}

// edges divides a range where other episodes begin or end.
func (q *question) edges(since, until time.Time) []time.Time {
	var inner []time.Time
	for _, other := range slices.Concat(q.earlier, q.later) {
		began, ended := other.steps()
		inner = append(inner, began, ended)
	}
	inner = slices.DeleteFunc(inner, func(t time.Time) bool { return !t.After(since) || !t.Before(until) })
	slices.SortFunc(inner, time.Time.Compare)
	return slices.Concat([]time.Time{since}, slices.CompactFunc(inner, time.Time.Equal), []time.Time{until})
}

// owns reports whether q selects the requests with a status and a reason, and no earlier episode does.
func (q *question) owns(k tally.Key, consumer string, status int, why reason.Reason) bool {
	return q.selects(k, consumer, q.endingAs(k, status, why)) && !slices.ContainsFunc(q.earlier, func(old question) bool {
		old.hasRival = q.hasRival
		return old.selects(k, consumer, old.endingAs(k, status, why))
	})
}

// relate tells the questions of one incident about each other. They are in the order of their episodes.
func relate(list []question) {
	for i := range list {
		q := &list[i]
		q.earlier = list[:i:i]
		for j := i + 1; j < len(list); j++ {
			next := &list[j]
			if !q.isRival(*next) {
				continue
			}
			q.isMixed = q.isMixed || next.isMixed
			next.isMixed = q.isMixed
			q.later = append(q.later, *next)
		}
	}
}

// isRival reports whether another episode could claim the same unexplained failures as q.
func (q *question) isRival(other question) bool {
	endsBefore := func(a, b *question) bool { return !a.until.IsZero() && a.until.Before(b.since) }
	fails := slices.ContainsFunc(other.scopes, func(s history.Scope) bool { return s.Symptom.IsDerivedFailure() || s.Symptom.Class == harm.Failed })
	if other.of == q.of || !fails || endsBefore(q, &other) || endsBefore(&other, q) {
		return false
	}
	for endpoint := range other.endpoints {
		if _, isShared := q.endpoints[endpoint]; isShared {
			return true
		}
	}
	return false
}
