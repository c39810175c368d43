package detector

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// In thin traffic, the tests of shares need many minutes to be sure of an outage. This file follows what each
// endpoint's requests have got since it last served one.

// An endpoint is down if it used to serve, and each of downRequests has failed over downAfter.
const (
	downRequests = 5
	downAfter    = 5 * time.Minute
)

// A streak is the failures of an endpoint since it last served a request.
type streak struct {
	failures float64
	// since and until bound the reports that have them, and onset is when the first of those arrived.
	since, until, onset time.Time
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
		p.Served = harm.Latest(p.Served, of.until)
		p.servedSince = harm.Latest(p.servedSince, of.since)
		p.streak.interrupt(of)
	case s.Class == harm.Failed:
		p.streak.add(of, r)
	case s.Reason == reason.BackendStatus && r.status < http.StatusInternalServerError:
		p.streak.interrupt(of)
	}
}

func (s *streak) add(p *report, r *row) {
	if s.failures == 0 {
		s.since, s.onset = p.since, p.at
	}
	if !p.until.Equal(s.until) {
		s.newest = 0
	}
	s.failures += r.n
	s.newest += r.n
	s.until = harm.Latest(s.until, p.until)
	s.symptom = r.symptom
}

// interrupt begins a streak anew. The failures of the same report can have come after the success.
func (s *streak) interrupt(p *report) {
	if s.failures == 0 || !p.until.Equal(s.until) {
		*s = streak{}
		return
	}
	*s = streak{failures: s.newest, newest: s.newest, since: p.since, until: p.until, onset: p.at, symptom: s.symptom}
}

// isFailing reports whether all requests of an endpoint's latest report have failed.
func (p *profile) isFailing() bool { return p.streak.until.After(p.Served) }

func (p *profile) isDown() bool {
	s := &p.streak
	return s.failures >= downRequests && s.until.Sub(s.since) >= downAfter && !p.Served.IsZero() && p.isFailing()
}

// findDown gives each endpoint that is down a critical cause, once.
func (j *judge) findDown(g *group, now time.Time) {
	for _, p := range g.all {
		if p.streak.hasCause || !p.isDown() {
			continue
		}
		if g.failingAt(p) == nil && len(g.causes) < maxCauses {
			w := j.window(g, p.streak.symptom, p.streak.onset)
			all, _ := w.requests(p.Subject)
			place, _ := w.rate(p.Subject, harm.Ratio{Requests: all, Harmed: w.sum(p.Subject, anyRow)}, p)
			j.blame(w, place, p.streak.onset, now)
		}
		if c := g.failingAt(p); c != nil {
			c.Critical = true
			c.isDown = true
			p.streak.hasCause = true
		}
	}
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

// isTotal reports whether the endpoints of a cause have served nothing since its first report. That report also
// has requests from before the harm, and in thin traffic those dilute the share for minutes.
func (c *cause) isTotal() bool {
	for p := range c.harmedEndpoints {
		if !p.servedSince.Before(c.firstEnd) || !c.last.After(p.Served) {
			return false
		}
	}
	return c.all.Harmed >= downRequests && c.Place.Consumer == ""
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
