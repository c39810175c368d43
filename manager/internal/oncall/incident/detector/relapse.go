package detector

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A backend that flaps fails only a few requests each time in thin traffic. That would prove no new cause, but it
// proves the return of a known one.

// relapseFailures is how many failures in a row bring back a cause whose incident can still be reopened.
const relapseFailures = 3

// A knownCause is one of failed requests that has recovered lately.
type knownCause struct {
	place     harm.Subject
	symptom   *harm.Symptom
	endpoints []*profile
	until     time.Time

	// streak is that of the endpoint at which it has returned since the last round, or zero.
	streak   streak
	endpoint *profile
}

// noteRecovery remembers c if it has just recovered from failures.
func (g *group) noteRecovery(c *cause) {
	hasRecovered := c.over && !c.accepted && c.Symptom.Class == harm.Failed && c.Rate == 0
	if !hasRecovered || c.Place.Consumer != "" {
		return
	}
	g.known = append(g.known, knownCause{place: c.Place, symptom: c.symptom, endpoints: slices.Collect(c.harmedEndpoints), until: c.last})
	g.known = g.known[max(0, len(g.known)-maxCauses):]
}

// noteRelapses looks at the streaks after a report. The next report can end one before its round is judged.
func (g *group) noteRelapses() {
	for i := range g.known {
		k := &g.known[i]
		for _, p := range k.endpoints {
			s := &p.Streak
			isLongEnough := s.Failures >= relapseFailures && p.isFailing() && !s.Since.Before(k.until)
			if isLongEnough && s.symptom == k.symptom && k.endpoint == nil {
				k.streak, k.endpoint = *s, p
			}
		}
	}
}

// findRelapses brings back the known causes that have had a streak, and forgets the old ones.
func (j *judge) findRelapses(g *group, now time.Time) {
	for i := range g.known {
		if k := &g.known[i]; k.endpoint != nil && !j.window(g, k.symptom, k.streak.onset).isAtPlaceOf(k) {
			k.streak, k.endpoint = streak{}, nil
		}
	}
	g.known = slices.DeleteFunc(g.known, func(k knownCause) bool {
		hasReturned := k.endpoint != nil
		if hasReturned && g.failingAt(k.endpoint) == nil && len(g.causes) < maxCauses {
			j.blameStreak(g, k.endpoint, k.streak, k.place, now)
		}
		return hasReturned || now.Sub(k.until) > alerting.ReopenWithin
	})
}

// isAtPlaceOf reports whether the failures of a window are where a known cause was. One endpoint does not stand for a
// gateway or a group, so most of their endpoints must fail again, and not on the other gateways.
func (w *window) isAtPlaceOf(k *knownCause) bool {
	wider := k.place
	wider.Node = ""
	if w.sum(k.place, anyRow) < harm.NearlyAll*w.sum(wider, anyRow) {
		return false
	}
	if !wider.IsGroup() {
		return true
	}
	hasFailed := map[*profile]bool{}
	w.each(k.place, func(_ *report, r *row) {
		if slices.Contains(k.endpoints, r.endpoint) {
			hasFailed[r.endpoint] = hasFailed[r.endpoint] || r.symptom == w.symptom
		}
	})
	called := len(hasFailed)
	maps.DeleteFunc(hasFailed, func(_ *profile, failed bool) bool { return !failed })
	return 2*len(hasFailed) > called
}
