package incident

import (
	"slices"
	"time"
)

const (
	// partEvidence is the evidence that a subject needs to be part of an explanation.
	partEvidence = alarmEvidence / 2
	// mildShare is a rise that is no incident unless it is tenfold, and that soon becomes usual.
	mildShare = 0.03
	// maxParts bounds the places of one explanation.
	maxParts = 8
	// maxCauses bounds the causes that last in one group.
	maxCauses = 100
	// maxExplained bounds the explanations of one group in one tick.
	maxExplained = 8
)

// A window holds the reports of a group since some time, and looks at one symptom in them.
type window struct {
	group   *group
	symptom *symptom
	reports []*report
	seconds float64 // that the reports cover
	// harmed has the rows with the symptom, apart from those of strangers.
	harmed []placedRow
}

type placedRow struct {
	*report
	*row
	explained bool
}

// window returns the reports that the ticks from since on have seen.
func (j *judge) window(g *group, s *symptom, since time.Time) *window {
	w := &window{group: g, symptom: s}
	first, _ := slices.BinarySearchFunc(j.reports, since.Add(-tick+tickDelay), func(p *report, t time.Time) int { return p.at.Compare(t) })
	for _, p := range j.reports[first:] {
		if p.group != g {
			continue
		}
		w.reports, w.seconds = append(w.reports, p), w.seconds+p.seconds
		for i := range p.rows {
			if r := &p.rows[i]; r.symptom == s && !r.ofStrangers() {
				w.harmed = append(w.harmed, placedRow{report: p, row: r})
			}
		}
	}
	return w
}

// each calls do for the rows of a place.
func (w *window) each(place subject, do func(*report, *row)) {
	for _, p := range w.reports {
		for i := range p.rows {
			if selected, _ := place.selects(p, &p.rows[i]); selected {
				do(p, &p.rows[i])
			}
		}
	}
}

// sum counts the harmed requests of a place that match.
func (w *window) sum(place subject, match func(placedRow) bool) (n float64) {
	for _, r := range w.harmed {
		if _, harmed := place.selects(r.report, r.row); harmed && match(r) {
			n += r.n
		}
	}
	return n
}

func anyRow(placedRow) bool         { return true }
func unexplained(r placedRow) bool  { return !r.explained }
func withoutOwner(r placedRow) bool { return r.owner == nil }

// requests counts those of a place, in all and by its subjects.
func (w *window) requests(place subject) (all float64, by map[*profile]float64) {
	by = map[*profile]float64{}
	w.each(place, func(p *report, r *row) {
		all += r.n
		p.each(r, func(s *profile, _ bool) { by[s] += r.n })
	})
	return all, by
}

func (w *window) length() time.Duration { return time.Duration(w.seconds * 1e9) }

func (w *window) all() (n float64) {
	w.each(w.group.Subject, func(_ *report, r *row) { n += r.n })
	return n
}

// A part is a place that holds harm.
type part struct {
	place subject
	ratio
	// profile says what is usual there.
	profile *profile
	usual   float64
	score   float64
}

// cost is what it takes to name a subject, in the unit of a score. Among places that hold the same
// requests, it decides for the likelier cause.
func cost(s subject) (c float64) {
	for _, dimension := range []struct {
		named bool
		cost  float64
	}{{s.Backend != "", 2}, {s.Revision != 0, 2.5}, {s.Node != "", 3}, {s.Route != "", 4}, {s.Consumer != "", 6}} {
		if dimension.named {
			c = 2*c + dimension.cost
		}
	}
	return c
}

// rate scores a place. The score is the log-likelihood ratio of its unusual harm against a share that
// is the same for all places, so it grows with the harm that a place holds and falls with its size.
func (w *window) rate(place subject, r ratio, of *profile) (p part, significant bool) {
	if s := of.Subject; s.Revision != 0 || s.Node != "" && of.Seen.Single.Requests < 500 {
		of = w.group.profile
	}
	t := of.usual(w.symptom)
	p = part{place: place, ratio: r, profile: of, usual: t.expected()}
	p.score = ratio{r.Requests, r.excess(p.usual)}.above(0.001) - cost(place)
	return p, r.above(p.usual)/t.dispersion(r.Requests, w.length()) >= partEvidence
}

// best returns the subject within a place that explains most of what is not explained yet.
func (w *window) best(within part, requests map[*profile]float64) (best part, ok bool) {
	harmed := map[*profile]float64{}
	for _, r := range w.harmed {
		if _, in := within.place.selects(r.report, r.row); in && !r.explained {
			r.report.each(r.row, func(s *profile, counts bool) {
				if counts {
					harmed[s] += r.n
				}
			})
		}
	}
	for s, n := range harmed {
		of := s
		if !within.place.isGroup() && within.usual >= s.usual(w.symptom).expected() {
			of = within.profile
		}
		p, significant := w.rate(within.place.and(s.Subject), ratio{max(requests[s], n), n}, of)
		if significant && p.place != within.place && p.place.and(s.Subject) == s.Subject.and(p.place) &&
			(!ok || p.score > best.score || p.score == best.score && p.place.compare(best.place) < 0) {
			best, ok = p, true
		}
	}
	return best, ok
}

// explain returns the smallest places that hold the window's harm. It takes the best subject, narrows
// it by a second one if that helps, and repeats with the rest. The whole group may be better than all.
func (w *window) explain() (parts []part) {
	all, requests := w.requests(w.group.Subject)
	whole, significant := w.rate(w.group.Subject, ratio{all, w.sum(w.group.Subject, anyRow)}, w.group.profile)
	var score float64
	for len(parts) < maxParts {
		p, ok := w.best(whole, requests)
		if !ok || p.score <= 0 {
			break
		}
		_, inside := w.requests(p.place)
		if narrow, ok := w.best(p, inside); ok && narrow.score > p.score {
			p = narrow
		}
		for i, r := range w.harmed {
			if _, in := p.place.selects(r.report, r.row); in {
				w.harmed[i].explained = true
			}
		}
		parts, score = append(parts, p), score+p.score
	}
	// Many parts that leave much unexplained are only the busiest of all.
	rest := ratio{all, w.sum(whole.place, unexplained)}
	_, restSignificant := w.rate(whole.place, rest, whole.profile)
	if significant && (whole.score >= score || len(parts) == maxParts && restSignificant) {
		return []part{whole}
	}
	return parts
}

// explainAll finds the causes of a group's alarms, and looks again at those that last.
func (j *judge) explainAll(g *group, alarms []alarm, now time.Time) {
	budget := maxExplained
	for _, a := range alarms {
		// An alarm ends when a cause takes over its requests. Those that have to wait come again.
		if (a.tracker.episode != nil || a.profile.isCrowdedOut()) && budget > 0 && len(g.causes) < maxCauses {
			budget--
			j.explainAlarm(g, a, now)
		}
	}
	for _, c := range slices.Clone(g.causes) {
		if budget > 0 && !c.over && c.Rate == 0 && c.recovery == 0 && now.Sub(c.reviewed) >= min(max(now.Sub(c.Onset)/4, exportInterval), 2*time.Minute) {
			budget--
			j.review(g, c, now)
		}
	}
}

func (j *judge) explainAlarm(g *group, a alarm, now time.Time) {
	w := j.window(g, a.tracker.symptom, a.onset)
	chosen, ok := w.placeOf(a, now)
	if a.unproven && (!ok || !w.isOfRevision(chosen)) || ok && w.isUsualAtBackend(chosen) {
		return // its episode goes on
	}
	if ok && !w.takeOver(chosen, now) {
		j.causes++
		c := &cause{id: j.causes, Place: chosen.place, Symptom: *w.symptom, Usual: chosen.usual, Onset: a.onset, before: chosen.rateBefore(w.symptom)}
		c.begin(w.symptom, now)
		g.causes = append(g.causes, c)
		w.claim(c, now)
	}
	a.tracker.episode = nil
}

// placeOf returns the part that holds most of an alarm's harm. ok is false if that is no incident.
func (w *window) placeOf(a alarm, now time.Time) (chosen part, ok bool) {
	alarmed := a.profile.Subject
	all, _ := w.requests(alarmed)
	if a.profile.Subject.isEndpoint() && a.profile.excuses(w.symptom) {
		chosen, _ = w.rate(alarmed, ratio{all, all * a.tracker.expected()}, a.profile)
		return chosen, true
	}
	if chosen, ok = w.rate(alarmed, ratio{all, w.sum(alarmed, withoutOwner)}, a.profile); !ok {
		return chosen, false // its rows are too old, or have their cause
	}
	harm := chosen.excess(chosen.usual)
	most := 0.3 * harm
	for _, p := range w.explain() {
		held := w.sum(p.place, func(r placedRow) bool {
			_, in := alarmed.selects(r.report, r.row)
			return in && r.owner == nil
		})
		if held = min(held, p.excess(p.usual)); held > most {
			chosen, most = p, held
		}
	}
	if mild := chosen.share() < min(chosen.usual+mildShare, 10*chosen.usual); mild || w.isMixOfUsual(chosen) {
		if !a.unproven {
			a.tracker.Usual = a.tracker.Usual.plus(a.tracker.episode.held)
		}
		return chosen, false
	}
	if chosen.Requests == w.all() { // such as the only node
		chosen.place.Node, chosen.place.Revision, chosen.place.Consumer = "", 0, ""
	}
	// What a larger subject has lost proves nothing about the endpoint to which strangers have come.
	if p := chosen.profile; w.symptom.Class.mayBeStrangers() && p != a.profile && p.Subject == chosen.place && p.Subject.isEndpoint() &&
		chosen.Harmed >= 0.8*harm {
		return chosen, false
	}
	return chosen, true
}

// rateBefore returns the rate of a part's admitted requests before a symptom rose, or 0 if it is not known.
func (p *part) rateBefore(s *symptom) float64 {
	if p.profile.Subject != p.place || p.place.Node != "" {
		return 0
	}
	v := &p.profile.Volume
	rate := v.before()
	if v.fall.sum > 0 {
		rate = max(rate, v.fall.rate)
	}
	if t := p.profile.tracker(s); t != nil && t.episode != nil {
		for _, c := range t.episode.charts {
			if c.sum > 0 {
				rate = max(rate, c.rate)
			}
		}
	}
	return rate
}

// isMixOfUsual reports whether a part only has more requests to endpoints that always have the symptom.
func (w *window) isMixOfUsual(p part) bool {
	var usual float64
	w.each(p.place, func(_ *report, r *row) {
		if r.endpoint != nil {
			if t := r.endpoint.tracker(w.symptom); t != nil && t.excused == 0 {
				usual += r.n * min(t.Usual.Single.share(), 0.2)
			}
		}
	})
	return p.Harmed < 2*usual
}

// isOfRevision reports whether a part is that of a revision, and the other revisions have been spared
// beyond chance. Strangers do not choose a revision.
func (w *window) isOfRevision(p part) bool {
	others := w.others(p.place, p.ratio)
	return p.place.Revision != 0 && others.share() < p.share()/2 && p.differs(others) >= alarmEvidence*0.75
}

// others returns the requests at a place's endpoint and backend that are of other nodes, revisions or
// consumers. here has those of the place.
func (w *window) others(place subject, here ratio) ratio {
	wider := subject{Group: place.Group, Method: place.Method, Route: place.Route, Backend: place.Backend}
	all, _ := w.requests(wider)
	return ratio{all, w.sum(wider, anyRow)}.minus(here)
}

// isUsualAtBackend reports whether a part's failures are those of one backend, and no more than that
// makes plausible. A consumer or an endpoint may have had few requests to it before.
func (w *window) isUsualAtBackend(p part) bool {
	for backend := range w.blamed(p.place) {
		t, place := backend.failedCalls(w.symptom), p.place.and(backend.Subject)
		if t == nil || p.place == backend.Subject && t.symptom == w.symptom || w.sum(place, anyRow) < 0.6*p.Harmed {
			continue
		}
		var calls ratio
		w.each(place, func(_ *report, r *row) {
			if calls.Requests += r.n; r.backend == backend && r.symptom.sameCall(w.symptom) {
				calls.Harmed += r.n
			}
		})
		return calls.above(t.expected())/t.dispersion(calls.Requests, w.length()) < alarmEvidence
	}
	return false
}

// blamed returns the backends of a place's harmed rows.
func (w *window) blamed(place subject) map[*profile]bool {
	backends := map[*profile]bool{}
	for _, r := range w.harmed {
		if _, harmed := place.selects(r.report, r.row); harmed && r.backend != nil {
			backends[r.backend] = true
		}
	}
	return backends
}

// review moves a cause to a place that explains its recent harm better.
func (j *judge) review(g *group, c *cause, now time.Time) {
	c.reviewed = now
	enough := time.Duration(float64(now.Sub(c.Onset)) * min(1, 200/max(c.all.Harmed, 1)))
	w := j.window(g, c.symptom, latest(c.Onset, now.Add(-max(blockLength, enough))))
	all, _ := w.requests(c.Place)
	current := ratio{all, w.sum(c.Place, anyRow)}
	if c.Symptom.Class.mayBeStrangers() && w.hasShrunk(c, current) {
		c.over = true // strangers may be all that is left, so that endpoint is tested anew
		return
	}
	score := ratio{all, current.excess(c.Usual)}.above(0.001) - cost(c.Place)
	for _, p := range w.explain() {
		if p.place != c.Place && p.score > 1.05*score+3 && w.holds(p, c) {
			w.takeOver(p, now)
			return
		}
	}
}

// hasShrunk reports whether a cause that harmed several endpoints is over at all but one. current has
// the window's requests of its place.
func (w *window) hasShrunk(c *cause, current ratio) bool {
	by := map[*profile]ratio{}
	var worst *profile
	w.each(c.Place, func(_ *report, r *row) {
		add := ratio{Requests: r.n}
		if r.owner == c {
			add.Harmed = r.n
		}
		if by[r.endpoint] = by[r.endpoint].plus(add); by[r.endpoint].Harmed > by[worst].Harmed {
			worst = r.endpoint
		}
	})
	if c.subjects[worst] == nil {
		return false
	}
	was, is := c.all.minus(*c.subjects[worst]), current.minus(by[worst])
	return was.above(c.Usual) >= alarmEvidence && is.evidence(c.Usual, max(was.share()/2, c.Usual)) >= recoveryEvidence
}

// holds reports whether a part has most of a cause's harm.
func (w *window) holds(p part, c *cause) bool {
	owned := func(r placedRow) bool { return r.owner == c }
	all, _ := w.requests(c.Place)
	here := ratio{all, w.sum(c.Place, owned)}
	harm := here.excess(c.Usual)
	return c.Place == p.place || harm > 0 && w.sum(p.place, owned) >= 0.7*harm && (p.share() >= here.share()/3 || !w.isApart(c.Place, here))
}

// isApart reports whether a node, a revision or a consumer has far more harm than the others have at
// the same endpoint or backend. Harm elsewhere then has another cause.
func (w *window) isApart(place subject, here ratio) bool {
	others := w.others(place, here)
	return others.Requests > 0 && others.share() < here.share()/3
}

// takeOver moves the oldest cause whose harm a part holds to that part, and ends the other such causes.
// It reports whether there was one.
func (w *window) takeOver(p part, now time.Time) bool {
	var heir *cause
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
	return heir != nil
}

// claim gives a cause the rows of its place, and ends the episodes that they were part of.
func (w *window) claim(c *cause, now time.Time) {
	c.forget()
	calm := func(s *profile, harmed bool) {
		if w.symptom.Class.mayBeStrangers() && s.Subject.Consumer == "" {
			s.Volume.fall = fall{}
		}
		if t := s.tracker(w.symptom); t != nil && harmed {
			t.episode, t.block, s.harmed = nil, 0, now
			if s.Latency != nil {
				s.Latency.held = histogram{}
			}
		}
	}
	var first ratio // each node's first report began before the harm
	w.each(c.Place, func(p *report, r *row) {
		if r.symptom == w.symptom && r.owner != nil && r.owner.over {
			r.owner = c // the cause that has ended keeps its count
		}
		if c.count(p, r); r.owner == c {
			calm(w.group.profile, true)
			p.each(r, calm)
		}
		if p.at.Sub(w.reports[0].at) < exportInterval-time.Second {
			first = c.step
		}
	})
	c.seconds = w.seconds
	c.recent, c.recentSeconds, c.step, c.reviewed = c.step, c.seconds, ratio{}, now
	if later := c.recent.minus(first); later.Harmed >= 5 {
		c.recent, c.recentSeconds = later, c.seconds*later.Requests/c.recent.Requests
	}
	c.assess()
}
