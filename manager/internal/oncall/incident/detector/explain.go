package detector

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// mildShare is a rise that is no incident unless it is tenfold, and that soon becomes usual.
	mildShare = 0.03
	// maxParts bounds the places of one explanation.
	maxParts = 8
	// maxCauses bounds the causes that last in one group.
	maxCauses = 100
	// maxExplained bounds the explanations of one group in one tick.
	maxExplained = 8
)

// A part is a place that holds harm.
type part struct {
	place harm.Subject
	harm.Ratio
	// profile says what is usual there.
	profile *profile
	usual   float64
	// evidence says how unusual its harm is, and score how well it explains all harm.
	evidence, score float64
}

// beats reports whether a part explains harm so much better than one with a score that it should replace it.
func (p *part) beats(score float64) bool {
	const (
		// Scores vary from tick to tick, and the place of a cause should not flicker with them.
		scoreFactor = 1.05
		scoreMargin = 3
	)
	return p.score > scoreFactor*score+scoreMargin
}

func (p *part) isMild() bool {
	// Many times the usual share is not mild, however small it is.
	const mildRatio = 10
	return p.Share() < min(p.usual+mildShare, mildRatio*p.usual)
}

// cost is what it takes to name a subject, in the unit of a score. Among places that hold the same
// requests, it decides for the likelier cause.
func cost(s harm.Subject) (c float64) {
	const (
		// The more subjects of a kind there are, and the rarer they are the cause, the more one costs.
		backendCost  = 2
		revisionCost = 2.5
		nodeCost     = 3
		endpointCost = 4
		consumerCost = 6
	)

	for _, dimension := range []struct {
		named bool
		cost  float64
	}{{s.Backend != "", backendCost}, {s.Revision != 0, revisionCost}, {s.Node != "", nodeCost}, {s.Route != "", endpointCost}, {s.Consumer != "", consumerCost}} {
		if dimension.named {
			c = 2*c + dimension.cost
		}
	}
	return c
}

// rate scores a place. The score is the log-likelihood ratio of its unusual harm against a share that
// is the same for all places, so it grows with the harm that a place holds and falls with its size.
func (w *window) rate(place harm.Subject, r harm.Ratio, of *profile) (p part, significant bool) {
	if s := of.Subject; s.Revision != 0 || (s.Node != "" && of.Seen.Single.Requests < establishedRequests) {
		of = w.group.profile
	}
	t := of.usual(w.symptom)
	p = part{place: place, Ratio: r, profile: of, usual: t.expected()}
	p.score = harm.Ratio{Requests: r.Requests, Harmed: r.Excess(p.usual)}.Above(harm.BaseShare) - cost(place)
	p.evidence = r.Above(p.usual) / t.dispersion(r.Requests, w.length())
	return p, p.evidence >= harm.PartEvidence
}

// best returns the subject within a place that explains most of what is not explained yet.
func (w *window) best(within part, requests map[*profile]float64) (best part, ok bool) {
	harmed := map[*profile]float64{}
	for _, r := range w.harmed {
		if _, in := r.report.selects(&within.place, r.row); in && !r.explained {
			r.report.each(r.row, func(s *profile, counts bool) {
				if counts {
					harmed[s] += r.n
				}
			})
		}
	}
	served := map[*profile]float64{}
	allServed := 0.0
	w.each(within.place, func(_ *report, r *row) {
		if r.symptom == nil {
			served[r.consumer] += r.n
			allServed += r.n
		}
	})
	for s, n := range harmed {
		if s.Subject.Consumer != "" && !w.symptom.Class.MayBeStrangers() && allServed-served[s] < 1 {
			continue // the others are rejected or harmed too, so none is better off
		}
		if requests[s] >= requests[w.group.profile] && (s.Subject.Revision != 0 || s.Subject.Node != "") {
			continue // the only one explains nothing, and would hide the smaller places
		}
		if r := s.Subject.Revision; r != 0 && r < w.group.newest {
			continue // it only looks worse if the newer one fails in another way
		}
		of := s
		if !within.place.IsGroup() && within.usual >= s.usual(w.symptom).expected() {
			of = within.profile
		}
		p, significant := w.rate(within.place.And(s.Subject), harm.Ratio{Requests: max(requests[s], n), Harmed: n}, of)
		isInside := p.place != within.place && p.place.And(s.Subject) == s.Subject.And(p.place)
		isBetter := !ok || p.score > best.score || (p.score == best.score && p.place.Compare(best.place) < 0)
		// The last condition reads all rows, which is too slow to do for each node of a large fleet.
		if significant && isInside && isBetter && !w.isAheadOfOthers(s.Subject) {
			best, ok = p, true
		}
	}
	return best, ok
}

// explain returns the smallest places that hold the window's harm. It takes the best subject, narrows
// it by a second one if that helps, and repeats with the rest. The whole group may be better than all.
func (w *window) explain() (parts []part) {
	all, requests := w.requests(w.group.Subject)
	whole, significant := w.rate(w.group.Subject, harm.Ratio{Requests: all, Harmed: w.sum(w.group.Subject, anyRow)}, w.group.profile)
	if w.symptom.IsClientStatus() {
		whole = w.withUsualOfEndpoints(whole, requests)
	}
	consumers, together := w.deniedConsumers(requests)
	var score float64
	for len(parts) < maxParts {
		p, ok := w.best(whole, requests)
		if !ok || p.score <= 0 {
			break
		}
		_, inside := w.requests(p.place, parts...)
		if narrow, ok := w.best(p, inside); ok && narrow.score > p.score {
			p = narrow
		}
		for i, r := range w.harmed {
			if _, in := r.report.selects(&p.place, r.row); in {
				w.harmed[i].explained = true
			}
		}
		parts, score = append(parts, p), score+p.score
		_, requests = w.requests(whole.place, parts...)
	}
	if len(consumers) > 1 && len(consumers) <= maxLockedOut && together.beats(max(score, whole.score)) {
		return consumers
	}
	// Many parts that leave much unexplained are only the busiest of all.
	rest := harm.Ratio{Requests: all, Harmed: w.sum(whole.place, unexplained)}
	_, restSignificant := w.rate(whole.place, rest, whole.profile)
	if significant && (whole.score >= score || (len(parts) == maxParts && restSignificant)) {
		return []part{whole}
	}
	return parts
}

// withUsualOfEndpoints scores a whole group against what is usual at its endpoints, if that is more. The group does not
// learn the 4xx that one endpoint always has, so they would make it look better than the place of new ones.
func (w *window) withUsualOfEndpoints(whole part, requests map[*profile]float64) part {
	var expected float64
	for _, p := range w.group.all {
		if t := p.tracker(w.symptom); t != nil && p.Subject.IsEndpoint() {
			expected += requests[p] * t.expected()
		}
	}
	whole.usual = max(whole.usual, expected/max(whole.Requests, 1))
	whole.score = harm.Ratio{Requests: whole.Requests, Harmed: whole.Excess(whole.usual)}.Above(harm.BaseShare) - cost(whole.place)
	return whole
}

// deniedConsumers returns the consumers that are denied access, and the sum of their scores. A few can explain the
// harm better together than their endpoint does, although none does so alone.
func (w *window) deniedConsumers(requests map[*profile]float64) (parts []part, together part) {
	if s := w.symptom; s.Class != harm.Rejected || s.MayBeMistake() || s.IsEarned() {
		return nil, together
	}
	harmed := map[*profile]float64{}
	for _, r := range w.harmed {
		harmed[r.consumer] += r.n
	}
	delete(harmed, nil)
	for c, n := range harmed {
		if p, significant := w.rate(c.Subject, harm.Ratio{Requests: max(requests[c], n), Harmed: n}, c); significant {
			parts = append(parts, p)
			together.score += p.score
		}
	}
	slices.SortFunc(parts, func(a, b part) int { return a.place.Compare(b.place) })
	return parts, together
}

// explainAll finds the causes of a group's alarms, and looks again at those that last.
func (j *judge) explainAll(g *group, alarms []alarm, now time.Time) {
	const (
		// A cause is reviewed less often as it ages, because its place seldom changes then.
		reviewsPerAge  = 4
		maxReviewPause = 2 * time.Minute
	)

	budget := maxExplained
	for _, a := range alarms {
		// An alarm ends when a cause takes over its requests. Those that have to wait come again.
		if (a.tracker.excursion != nil || a.profile.isCrowdedOut()) && budget > 0 && len(g.causes) < maxCauses {
			budget--
			j.explainAlarm(g, a, now)
		}
	}
	for _, c := range slices.Clone(g.causes) {
		if budget > 0 && !c.over && c.recovery == 0 && now.Sub(c.reviewed) >= min(max(now.Sub(c.Onset)/reviewsPerAge, harm.ExportInterval), maxReviewPause) {
			budget--
			j.review(g, c, now)
		}
	}
}

func (j *judge) explainAlarm(g *group, a alarm, now time.Time) {
	w := j.window(g, a.tracker.symptom, a.onset)
	if !w.rulesOutStrangers(a, a.profile.Subject) {
		return
	}
	chosen, ok := w.placeOf(a, now)
	if ok && (w.isUsualAtBackend(chosen, a.tracker) || w.reportedFirst(chosen)) {
		return // its rise goes on
	}
	if ok {
		j.blame(w, w.withKnownCause(chosen), a.onset, now)
	}
	a.tracker.excursion = nil
}

// blame makes a part the place of a cause: of one that it holds, or else of a new one.
func (j *judge) blame(w *window, p part, onset, now time.Time) {
	// If less than one such part of the harm has no cause yet, the known causes explain the place.
	const unownedParts = 4

	if heir := w.takeOver(p, now); heir != nil {
		return
	}
	if w.sum(p.place, withoutOwner) < w.sum(p.place, anyRow)/unownedParts {
		return
	}
	j.causes++
	c := &cause{id: j.causes, before: p.rateBefore(w.symptom)}
	c.Cause = harm.Cause{Place: p.place, Symptom: *w.symptom, Usual: p.usual, Onset: onset}
	c.beginning = w.beginningAt(p)
	c.begin(w.symptom, now)
	w.group.causes = append(w.group.causes, c)
	c.beginning.Sound = j.lastServed(w.group, c, leastHarmed)
	if p.Share() >= harm.Majority { // Otherwise requests are served during the harm too.
		c.beginning.Served = j.lastServed(w.group, c, 1)
	}
	w.claim(c, now)
	w.endSilences(c)
	j.findLockedOut(w.group, c, now)
}

// withKnownCause adds to a place the node, revision or consumer that is already blamed for the symptom
// elsewhere, if its harm is theirs too. Naming those again costs nothing.
func (w *window) withKnownCause(p part) part {
	for _, c := range w.group.causes {
		place := p.place.And(harm.Subject{Node: c.Place.Node, Revision: c.Place.Revision, Consumer: c.Place.Consumer})
		if c.symptom != w.symptom || c.over || c.Rate > 0 || place == p.place || w.sum(place, withoutOwner) < harm.NearlyAll*w.sum(p.place, withoutOwner) {
			continue
		}
		all, _ := w.requests(place)
		p, _ = w.rate(place, harm.Ratio{Requests: all, Harmed: w.sum(place, anyRow)}, p.profile)
		break
	}
	return p
}

// placeOf returns the part that holds most of an alarm's harm. ok is false if that is no incident.
func (w *window) placeOf(a alarm, now time.Time) (chosen part, ok bool) {
	// A part with less of the alarm's harm is about something else.
	const minHeldShare = 0.3

	alarmed := a.profile.Subject
	all, _ := w.requests(alarmed)
	if a.profile.Subject.IsEndpoint() && a.profile.excuses(w.symptom) {
		chosen, _ = w.rate(alarmed, harm.Ratio{Requests: all, Harmed: all * a.tracker.expected()}, a.profile)
		return chosen, true
	}
	if chosen, ok = w.rate(alarmed, harm.Ratio{Requests: all, Harmed: w.sum(alarmed, withoutOwner)}, a.profile); !ok {
		return chosen, false // its rows are too old, or have their cause
	}
	excess := chosen.Excess(chosen.usual)
	most := minHeldShare * excess
	for _, p := range w.explain() {
		held := w.sum(p.place, func(r placedRow) bool {
			_, in := r.report.selects(&alarmed, r.row)
			return in && r.owner == nil
		})
		if held = min(held, p.Excess(p.usual)); held > most && w.rulesOutStrangers(a, p.place) {
			chosen, most = p, held
		}
	}
	if chosen.isMild() || w.isMixOfUsual(chosen) {
		if e := a.tracker.excursion; e != nil {
			a.tracker.Usual = a.tracker.Usual.plus(e.held)
			a.tracker.excursion = nil
		}
		return chosen, false
	}
	if chosen = w.withoutBystanders(chosen); chosen.evidence < harm.PartEvidence/2 {
		return chosen, false
	}
	// Among many nodes, a stranger looks like the clients on one by chance. The group has its own alarm.
	if alarmed.Node != "" && chosen.place.IsGroup() && a.ofClients != certain {
		return chosen, false
	}
	if chosen.Requests == w.all() { // the only consumer
		chosen.place.Consumer = ""
	}
	// What a larger subject has lost proves nothing about the endpoint to which strangers have come.
	if p := chosen.profile; w.symptom.Class.MayBeStrangers() && p != a.profile && p.Subject == chosen.place && p.Subject.IsEndpoint() &&
		!isSpread(w.sum(alarmed, withoutOwner)-chosen.Harmed, a.tracker.Usual.Single.Share()*all, excess) {
		return chosen, false
	}
	return chosen, true
}

// withoutBystanders widens a part to all nodes and revisions, unless the others are better off.
func (w *window) withoutBystanders(p part) part {
	wider := p.place
	wider.Node, wider.Revision = "", 0
	// A revision that all nodes have taken is a change, and no place.
	everywhere := p.place.Node == "" && p.place.Revision == w.group.revision && len(w.reports) > 0 && !w.group.isMixed(w.reports[len(w.reports)-1].at)
	if wider == p.place {
		return p
	}
	all, _ := w.requests(wider)
	r := harm.Ratio{Requests: all, Harmed: w.sum(wider, anyRow)}
	others := r.Minus(p.Ratio)
	if p.place.Revision == 0 {
		others.Requests -= w.unlike(wider, p.place)
	}
	if h, isLate := w.lateHarmAt(p.place); isLate {
		others = w.othersDuring(h, wider, p.place)
	}
	if everywhere || p.Differs(others) < harm.PartEvidence/2 {
		p, _ = w.rate(wider, r, cmp.Or(w.group.profiles[wider], p.profile))
	}
	return p
}

// unlike counts the requests of a wider place outside a node that do not show that they are spared: those to endpoints
// without harm at that node, and those of nodes that fail in another way. What such a node has served may be from
// before the harm.
func (w *window) unlike(wider, node harm.Subject) (n float64) {
	isHarmed := map[*profile]bool{}
	w.each(node, func(_ *report, r *row) {
		isHarmed[r.endpoint] = isHarmed[r.endpoint] || r.symptom == w.symptom
	})
	otherFailures := map[*profile]harm.Ratio{} // by node
	w.each(wider, func(p *report, r *row) {
		add := harm.Ratio{Requests: r.n}
		if r.failsOtherwiseThan(w.symptom) {
			add.Harmed = r.n
		}
		if isHarmed[r.endpoint] {
			otherFailures[p.node] = otherFailures[p.node].Plus(add)
		}
	})
	w.each(wider, func(p *report, r *row) {
		if isAtNode, _ := p.selects(&node, r); isAtNode || r.symptom == w.symptom {
			return
		}
		isOfFailingNode := otherFailures[p.node].Share() >= failingShare
		if isOfFailingNode || r.failsOtherwiseThan(w.symptom) || !isHarmed[r.endpoint] {
			n += r.n
		}
	})
	return n
}

// isAheadOfOthers reports whether no other node has reported the time of a node's first harm yet. A round does not
// wait for gateways with long intervals.
func (w *window) isAheadOfOthers(place harm.Subject) bool {
	if place.Node == "" {
		return false
	}
	harmed := map[*report]float64{}
	var most float64
	w.each(place, func(p *report, r *row) {
		if r.symptom == w.symptom {
			harmed[p] += r.n
			most = max(most, harmed[p])
		}
	})
	// A few usual rejections or failures are not its first harm.
	const strayParts = 10

	var first *report
	if i := slices.IndexFunc(w.reports, func(p *report) bool { return harmed[p] > most/strayParts }); i >= 0 {
		first = w.reports[i]
	}
	if first == nil || !first.isLong() {
		return false
	}
	return !slices.ContainsFunc(w.reports, func(p *report) bool {
		return p.node != first.node && !p.until.Before(first.until.Add(-harm.Tick))
	})
}

// reportedFirst reports whether a node may only be the first whose report lies wholly within the harm.
func (w *window) reportedFirst(p part) bool {
	// If the other nodes have one such part of the share already, the harm is reaching them too.
	const earlyParts = 8

	return p.place.Node != "" && w.length() < 2*harm.ExportInterval && w.others(p.place, p.Ratio).Share() > p.usual+p.Share()/earlyParts
}

// rateBefore returns the rate of a part's admitted requests before a symptom rose, or 0 if it is not known.
func (p *part) rateBefore(s *harm.Symptom) float64 {
	if p.profile.Subject != p.place || p.place.Node != "" {
		return 0
	}
	v := &p.profile.Volume
	rate := v.before()
	if v.fall.sum > 0 {
		rate = max(rate, v.fall.rate)
	}
	if t := p.profile.tracker(s); t != nil && t.excursion != nil {
		if c := t.excursion.highest(); p.profile.isShutOut(t, c) && (p.place.Consumer != "" || c.rate < max(v.Busy.perSecond(), v.usual)/2) {
			return 0
		}
		for _, c := range t.excursion.charts {
			if c.sum > 0 {
				rate = max(rate, c.rate)
			}
		}
	}
	return rate
}

// isMixOfUsual reports whether a part only has more requests to endpoints that always have the symptom.
func (w *window) isMixOfUsual(p part) bool {
	// An endpoint that mostly has the symptom must not excuse any amount of it.
	const maxUsualShare = 0.2

	var usual float64
	w.each(p.place, func(_ *report, r *row) {
		if r.endpoint != nil {
			if t := r.endpoint.tracker(w.symptom); t != nil && t.excused == 0 {
				usual += r.n * min(t.Usual.Single.Share(), maxUsualShare)
			}
		}
	})
	return p.Harmed < 2*usual
}

// others returns the requests at a place's endpoint and backend that are of other nodes, revisions or
// consumers. here has those of the place.
func (w *window) others(place harm.Subject, here harm.Ratio) harm.Ratio {
	wider := harm.Subject{Group: place.Group, Method: place.Method, Route: place.Route, Backend: place.Backend}
	if h, isLate := w.lateHarmAt(place); isLate {
		return w.othersDuring(h, wider, place)
	}
	all, _ := w.requests(wider)
	return harm.Ratio{Requests: all, Harmed: w.sum(wider, anyRow)}.Minus(here)
}
