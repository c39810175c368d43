package detector

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// review moves a cause to a place that explains its recent harm better.
func (j *judge) review(g *group, c *cause, now time.Time) {
	// This many harmed requests locate a cause, so the window need not be longer.
	const reviewedHarm = 200

	c.reviewed = now
	j.findLockedOut(g, c, now)
	if c.Rate > 0 {
		return // a silence has no requests to explain
	}
	enough := time.Duration(float64(now.Sub(c.Onset)) * min(1, reviewedHarm/max(c.all.Harmed, 1)))
	w := j.window(g, c.symptom, timerange.Later(c.Onset, now.Add(-max(harm.BlockLength, enough))))
	all, _ := w.requests(c.Place)
	current := harm.Ratio{Requests: all, Harmed: w.sum(c.Place, anyRow)}
	if c.mayBeStrangers() && w.hasShrunk(c, current) {
		c.over = true // strangers may be all that is left, so that endpoint is tested anew
		return
	}
	score := harm.Ratio{Requests: all, Harmed: current.Excess(c.Usual)}.Above(harm.BaseShare) - cost(c.Place)
	parts := w.explain()
	for _, p := range parts {
		if p = w.withoutBystanders(p); p.place != c.Place && p.beats(score) && w.holds(p, c) {
			w.takeOver(p, now)
			return
		}
	}
	if c.Place.Node != "" && w.areOnAllNodes(parts, c, score) {
		wider := c.Place
		wider.Node = ""
		all, _ := w.requests(wider)
		p, _ := w.rate(wider, harm.Ratio{Requests: all, Harmed: w.sum(wider, anyRow)}, cmp.Or(g.profiles[wider], g.profile))
		w.takeOver(p, now)
	}
}

// areOnAllNodes reports whether several parts without a node hold the harm of a cause, and together explain it better.
// Its node has then only reported first.
func (w *window) areOnAllNodes(parts []part, c *cause, score float64) bool {
	owned := func(r placedRow) bool { return r.owner == c }
	var together part
	var held float64
	for _, p := range parts {
		own := w.sum(p.place, owned)
		if isShared := p.Harmed-own >= leastHarmed; p.place.Node == "" && own > 0 && isShared {
			together.score += p.score
			held += own
		}
	}
	return together.beats(score) && held >= harm.NearlyAll*w.sum(c.Place, owned)
}

// hasShrunk reports whether a cause that harmed several endpoints is over at all but one. current has
// the window's requests of its place.
func (w *window) hasShrunk(c *cause, current harm.Ratio) bool {
	by := map[*profile]harm.Ratio{}
	var worst *profile
	w.each(c.Place, func(_ *report, r *row) {
		add := harm.Ratio{Requests: r.n}
		if r.owner == c {
			add.Harmed = r.n
		}
		if by[r.endpoint] = by[r.endpoint].Plus(add); by[r.endpoint].Harmed > by[worst].Harmed {
			worst = r.endpoint
		}
	})
	if c.subjects[worst] == nil {
		return false
	}
	was := c.all.Minus(*c.subjects[worst])
	is := current.Minus(by[worst])
	return was.Above(c.Usual) >= harm.AlarmEvidence && is.Evidence(c.Usual, max(was.Share()/2, c.Usual)) >= recoveryEvidence
}

// holds reports whether a part has most of a cause's harm.
func (w *window) holds(p part, c *cause) bool {
	// A cause does not move to a place that would leave much of its harm unexplained.
	const minHeldHarm = 0.7

	owned := func(r placedRow) bool { return r.owner == c }
	all, _ := w.requests(c.Place)
	here := harm.Ratio{Requests: all, Harmed: w.sum(c.Place, owned)}
	excess := here.Excess(c.Usual)
	return c.Place == p.place || (excess > 0 && w.sum(p.place, owned) >= minHeldHarm*excess && (p.Share() >= here.Share()/harm.ClearRatio || !w.isApart(c.Place, here)))
}

// isApart reports whether a node, a revision or a consumer has far more harm than the others have at
// the same endpoint or backend. Harm elsewhere then has another cause.
func (w *window) isApart(place harm.Subject, here harm.Ratio) bool {
	others := w.others(place, here)
	return others.Requests > 0 && others.Share() < here.Share()/harm.ClearRatio
}

// takeOver moves the oldest cause whose harm a part holds to that part, and ends the other such causes.
// It returns the one that has moved, or nil.
func (w *window) takeOver(p part, now time.Time) (heir *cause) {
	for _, c := range w.group.causes {
		switch {
		case c.symptom != w.symptom || c.over || c.Rate > 0 || !w.holds(p, c):
		case heir == nil:
			heir = c
		default:
			c.over, c.until = true, now
		}
	}
	if heir != nil {
		if heir.Place != p.place {
			heir.move(p)
		}
		w.claim(heir, now)
	}
	return heir
}

// claim gives a cause the rows of its place, and ends the excursions that they were part of.
func (w *window) claim(c *cause, now time.Time) {
	// The first reports lie partly before the onset, and are left out once the later ones have this much
	// harm.
	const minLaterHarmed = 5

	c.forget()
	calm := func(s *profile, harmed bool) {
		if w.symptom.Class.MayBeStrangers() && s.Subject.Consumer == "" {
			s.Volume.fall = fall{}
		}
		if t := s.tracker(w.symptom); t != nil && harmed {
			t.excursion = nil
			t.block = 0
			s.harmed = now
			if s.Latency != nil {
				s.Latency.held = histogram{}
			}
		}
	}
	var first harm.Ratio // each node's first report began before the harm
	byReport := map[*report]harm.Ratio{}
	w.each(c.Place, func(p *report, r *row) {
		if r.symptom == w.symptom && r.owner != nil && r.owner.over {
			r.owner = c // the cause that has ended keeps its count
		}
		before := c.step
		c.count(p, r)
		byReport[p] = byReport[p].Plus(c.step.Minus(before))
		if r.owner == c {
			calm(w.group.profile, true)
			p.each(r, calm)
		}
		if p.at.Sub(w.reports[0].at) < harm.ExportInterval-time.Second {
			first = c.step
		}
	})
	c.seconds = w.seconds
	c.recent = c.step
	c.recentSeconds = c.seconds
	c.step = harm.Ratio{}
	c.reviewed = now
	later := c.recent.Minus(first)
	switch inner, whole := amidHarm(byReport, c.Usual); {
	case c.late == 0:
	case inner.Harmed >= minLaterHarmed:
		later = inner
	case whole.Harmed >= harm.Majority*c.recent.Harmed && whole.Share() > later.Share():
		later = whole
	}
	if later.Harmed >= minLaterHarmed {
		c.recent, c.recentSeconds = later, c.seconds*later.Requests/c.recent.Requests
	}
	c.around = w.all() * c.recentSeconds / max(c.seconds, 1)
	c.assess(w.group)
}
