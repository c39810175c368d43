package detector

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// In thin traffic, the tests of shares need many minutes to be sure of an outage. This file follows what each
// endpoint's requests have got since it last served one.

// An endpoint is down if it used to serve, and each of downRequests has failed over downAfter.
const (
	downRequests = 5
	downAfter    = 5 * time.Minute
)

// A streak is the failures of an endpoint since it last served a request. Its exported fields outlive a restart.
type streak struct {
	Failures float64
	// Since and Until bound the reports that have them.
	Since, Until time.Time

	// onset is when this process got the first of those.
	onset time.Time
	// newest counts the failures of the last report.
	newest  float64
	symptom *harm.Symptom // of the last failure
	// hasCause says that a critical cause has told of it.
	hasCause bool
}

// noteResult adds a row of an endpoint to its streak. A request that the gateway rejects, or whose client leaves,
// says nothing about the endpoint.
func (p *profile) noteResult(of *report, r *row) {
	switch s := r.symptom; {
	case s == nil || s.IsServed():
		p.Served = timerange.Later(p.Served, of.until)
		p.Streak.interrupt(of)
	case s.Class == harm.Failed:
		p.Streak.add(of, r)
	case s.Reason == reason.BackendStatus && r.status < http.StatusInternalServerError:
		p.Streak.interrupt(of)
	}
}

func (s *streak) add(p *report, r *row) {
	if s.Failures == 0 {
		s.Since = p.since
	}
	s.onset = cmp.Or(s.onset, p.at)
	if !p.until.Equal(s.Until) {
		s.newest = 0
	}
	s.Failures += r.n
	s.newest += r.n
	s.Until = timerange.Later(s.Until, p.until)
	s.symptom = r.symptom
}

// interrupt begins a streak anew. The failures of the same report can have come after the success.
func (s *streak) interrupt(p *report) {
	if s.Failures == 0 || !p.until.Equal(s.Until) {
		*s = streak{}
		return
	}
	*s = streak{Failures: s.newest, newest: s.newest, Since: p.since, Until: p.until, onset: p.at, symptom: s.symptom}
}

// restore continues a streak that was saved some time ago. After a crash, the manager can have seen a success since.
func (s *streak) restore(age time.Duration) {
	const maxAge = 3 * time.Minute

	if age > maxAge {
		*s = streak{}
	}
}

// isFailing reports whether all requests of an endpoint's latest report have failed.
func (p *profile) isFailing() bool { return p.Streak.Until.After(p.Served) }

func (p *profile) isDownFor(d time.Duration) bool {
	s := &p.Streak
	isSeen := s.symptom != nil // A restored streak needs one more failure.
	return isSeen && s.Failures >= downRequests && s.Until.Sub(s.Since) >= d && !p.Served.IsZero() && p.isFailing()
}

// findDown gives each endpoint that is down a critical cause, once.
func (j *judge) findDown(g *group, now time.Time) {
	for _, p := range g.all {
		if p.Streak.hasCause || !p.isDownFor(downAfter-time.Minute) {
			continue
		}
		// A new warning would be followed by a page within a minute.
		if c := g.failingAt(p); !p.isDownFor(downAfter) && (c == nil || c.isReported) {
			continue
		}
		if g.failingAt(p) == nil && len(g.causes) < maxCauses {
			j.blameStreak(g, p, p.Streak, p.Subject, now)
		}
		if c := g.failingAt(p); c != nil {
			c.Critical = true
			c.isDown = true
			p.Streak.hasCause = true
		}
	}
}

// blameStreak gives the failures of an endpoint's streak a cause at a place.
func (j *judge) blameStreak(g *group, endpoint *profile, s streak, place harm.Subject, now time.Time) {
	w := j.window(g, s.symptom, s.onset)
	all, _ := w.requests(place)
	p, _ := w.rate(place, harm.Ratio{Requests: all, Harmed: w.sum(place, anyRow)}, endpoint)
	j.blame(w, p, s.onset, now)
}

// failingAt returns a cause that owns failures of an endpoint, or nil.
func (g *group) failingAt(endpoint *profile) *cause {
	i := slices.IndexFunc(g.causes, func(c *cause) bool {
		own := cmp.Or(c.subjects[endpoint], new(harm.Ratio))
		return !c.over && c.Symptom.Class == harm.Failed && own.Harmed > 0
	})
	if i < 0 {
		return nil
	}
	return g.causes[i]
}

// harmedEndpoints yields the endpoints of which a cause owns requests.
func (c *cause) harmedEndpoints(yield func(*profile) bool) {
	for p, r := range c.subjects {
		if p.Subject.IsEndpoint() && r.Harmed > 0 && !yield(p) {
			return
		}
	}
}

// hasMoved reports whether an endpoint of a cause has served a request since the harm, perhaps at another place.
func (c *cause) hasMoved() bool {
	for p := range c.harmedEndpoints {
		if p.Served.After(c.last) {
			return true
		}
	}
	return false
}

// isServedAgain reports whether an endpoint that a cause has harmed has served a request since the latest harm. It
// does not matter that others have had no request, because their first harmed one undoes this.
func (c *cause) isServedAgain() bool {
	for p := range c.harmedEndpoints {
		if p.Served.After(timerange.Later(c.last, c.relapse)) && !c.isUsualAt(p, c.subjects[p]) {
			return true
		}
	}
	return false
}
