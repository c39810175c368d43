package detector

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// ReadEndpoints gives each group the endpoints of its latest revision. Each revision is read once.
func (d *Detector) ReadEndpoints(ctx context.Context) (err error) {
	due := map[*group]binnacle.Revision{}
	d.mu.Lock()
	for _, g := range d.judge.groups {
		if g.revision != g.declaredBy && g.revision != 0 && !g.revised.IsZero() {
			due[g] = g.revision
		}
	}
	d.mu.Unlock()
	for g, revision := range due {
		list, readErr := d.o.Endpoints(ctx, g.Subject.Group, revision)
		declared := map[harm.Subject]bool{}
		for _, e := range list {
			declared[harm.Subject{Group: g.Subject.Group, Method: e.Method, Route: e.Path}] = true
		}
		d.mu.Lock()
		g.declared = declared
		g.declaredBy = revision
		err = errors.Join(err, readErr)
		d.mu.Unlock()
	}
	return err
}

// lacks reports whether the latest revision may be without an endpoint. It allows some time for reading that.
func (g *group) lacks(endpoint harm.Subject, now time.Time) bool {
	if g.declaredBy == g.revision {
		return !g.declared[endpoint]
	}
	return now.Sub(g.revised) >= harm.ExportInterval
}

// hasRemoved reports whether an endpoint's requests stopped with a revision that is known to lack it.
func (g *group) hasRemoved(p *profile) bool {
	return p.Subject.IsEndpoint() && g.declaredBy == g.revision && len(g.declared) > 0 && !g.declared[p.Subject] &&
		g.wasCalledAt(p, g.revised) && p.Last.Sub(g.revised) <= harm.ReportDelay
}

// compareRevisions looks for harm that only the newest revision has, while others run beside it. Strangers
// and clumps of failures do not choose a revision, and rollouts are few. So this takes less evidence than an alarm.
func (j *judge) compareRevisions(g *group, now time.Time) {
	// Revisions are compared less often as they age, since each look is a chance of a false alarm.
	const comparisonsPerAge = 6

	age := now.Sub(g.revised)
	if age < harm.ExportInterval-harm.Tick || age > keepRows || now.Sub(g.compared) < age/comparisonsPerAge || !g.isMixed(now) {
		return
	}
	g.compared = now
	for _, t := range g.Trackers {
		// No node changes its revision within the window, so both sides cover the same time.
		w := j.window(g, t.symptom, g.revised)
		if p, ok := w.ofRevision(); ok && p.Share() >= 2*j.beforeRevision(w, p).Share() && len(g.causes) < maxCauses {
			j.blame(w, p, g.revised, now)
		}
	}
}

// isMixed reports whether the gateways run several revisions.
func (g *group) isMixed(now time.Time) bool {
	for _, s := range g.senders {
		if s.revision != g.revision && now.Sub(s.heard) <= harm.ReportDelay {
			return true
		}
	}
	return false
}

// ofRevision returns the place within the newest revision that holds most harm. ok says that the harm
// matters, that the other revisions are spared beyond chance, and that nothing explains it better.
func (w *window) ofRevision() (p part, ok bool) {
	// The difference between the revisions needs this much evidence by itself.
	const minDifference = 6

	place := harm.Subject{Group: w.group.Subject.Group, Revision: w.group.revision}
	harmed := w.sum(place, anyRow)
	if place.Revision == 0 || harmed < leastHarmed || w.symptom.Class == harm.Slow { // new connections are slow for a moment
		return p, false
	}
	all, inside := w.requests(place)
	p, ok = w.rate(place, harm.Ratio{Requests: all, Harmed: harmed}, w.group.profile)
	if narrow, found := w.best(p, inside); found && (!ok || narrow.score > p.score) {
		p, ok = narrow, true
	}
	if !ok || p.Excess(p.usual) < leastHarmed || p.isMild() || w.isUsualAtBackend(p, nil) {
		return p, false
	}
	others := w.others(p.place, p.Ratio)
	if others.Share() >= p.Share()/harm.ClearRatio || p.Differs(others) < minDifference || p.evidence+p.Differs(others) < harm.AlarmEvidence+2 {
		return p, false
	}
	return p, p.place.Node == "" && !slices.ContainsFunc(w.explain(), func(o part) bool { return o.place.Revision == 0 && o.beats(p.score) && o.Harmed >= p.Harmed/2 })
}

// beforeRevision returns the requests at a part's place that its nodes had under earlier revisions. A client
// that keeps its connection can be rejected on one node all day.
func (j *judge) beforeRevision(w *window, p part) (r harm.Ratio) {
	g, place := w.group, p.place
	place.Revision = 0
	j.window(g, nil, g.revised.Add(-2*time.Minute)).each(place, func(of *report, row *row) {
		if of.node == nil || (of.revision != nil && of.revision.Subject.Revision == g.revision) {
			return
		}
		if s := g.senders[of.node.Subject.Node]; s != nil && s.revision == g.revision {
			r.Requests += row.n
			if row.symptom == w.symptom {
				r.Harmed += row.n
			}
		}
	})
	return r
}

// compareNodes looks for a node that has had a symptom from a group's first reports on, which would
// make it usual. Nearly all its requests must have it, since a stranger may keep to one node.
func (j *judge) compareNodes(g *group, now time.Time) {
	const (
		// A node with more than this many times its part of the requests may have a stranger of its own.
		maxNodeLoad = 1.5
		// The other nodes must be almost free of the symptom.
		maxOthersShare = 0.1
		// There is no history, so the usual share is taken to be at least this.
		minAssumedShare = 0.01
	)

	if age := now.Sub(g.First); age < harm.ExportInterval || age > 2*time.Minute || len(g.senders) < 2 {
		return
	}
	all, requests := j.window(g, nil, g.First).requests(g.Subject)
	for _, t := range g.Trackers {
		w := j.window(g, t.symptom, g.First)
		harmed := map[*profile]float64{}
		whole := harm.Ratio{Requests: all}
		for _, r := range w.harmed {
			harmed[r.node] += r.n
			whole.Harmed += r.n
		}
		for node, n := range harmed {
			here := harm.Ratio{Requests: requests[node], Harmed: n}
			others := whole.Minus(here)
			hasItsPart := here.Requests <= maxNodeLoad*all/float64(len(g.senders))
			if node != nil && hasItsPart && here.Share() >= harm.NearlyAll && others.Share() < maxOthersShare && here.Differs(others) >= 2*harm.AlarmEvidence && len(g.causes) < maxCauses &&
				w.sum(node.Subject, withoutOwner) == n {
				j.blame(w, part{place: node.Subject, Ratio: here, profile: node, usual: max(others.Share(), minAssumedShare)}, g.First, now)
			}
		}
	}
}
