package detector

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// Harm must last for some time to be an incident, and the judge measures that between its rounds. A backlog
// brings minutes in one round, so there the time is taken from the reports.

// A lateHarm has the ends of the first and the last late report of a round that have one symptom.
type lateHarm struct{ first, last time.Time }

// with returns h extended by a report. One that makes up for lost reports stands for all their intervals.
func (h lateHarm) with(p *report) lateHarm {
	first := timerange.Earlier(p.since.Add(harm.ExportInterval), p.until)
	return lateHarm{timerange.Earlier(cmp.Or(h.first, first), first), timerange.Later(h.last, p.until)}
}

func (h lateHarm) hasEndOf(p *report) bool { return !p.until.Before(h.first) && !p.until.After(h.last) }

// noteLate notes the symptoms of a late report.
func (g *group) noteLate(p *report) {
	if g.late == nil {
		g.late = map[*harm.Symptom]lateHarm{}
	}
	if len(p.rows) > 0 {
		g.lateReports = append(g.lateReports, p)
	}
	for i := range p.rows {
		if s := p.rows[i].symptom; s != nil {
			g.late[s] = g.late[s].with(p)
		}
	}
}

// addBacklog adds the time of late harm to the charts that have just seen it.
func (e *excursion) addBacklog(h lateHarm, now time.Time) {
	for i := range e.charts {
		if c := &e.charts[i]; c.last.Equal(now) {
			c.backlog += h.last.Sub(h.first)
		}
	}
}

// skipLearningClump keeps alarming harm from becoming usual. While exports are missing, what looks like a short clump
// can be the end of an outage, and would then excuse the rest of it.
func (t *tracker) skipLearningClump() {
	if t.excursion.highest().sum >= harm.AlarmEvidence {
		t.block = 0
		t.excursion.held = moments{}
	}
}

// amidHarm sums the reports between the first and the last that clearly have harm, without and with those two.
// A backlog also brings the time before and after an outage, which would dilute its share.
func amidHarm(reports map[*report]harm.Ratio, usual float64) (inner, whole harm.Ratio) {
	var h lateHarm
	for p, r := range reports {
		if r.Above(usual) >= harm.PartEvidence/2 {
			h = h.with(p)
		}
	}
	for p, r := range reports {
		if h.hasEndOf(p) {
			whole = whole.Plus(r)
		}
		if !p.since.Before(h.first) && p.until.Before(h.last) {
			inner = inner.Plus(r)
		}
	}
	return inner, whole
}

// isSpoolBefore reports whether a report is late, and has only requests from before a time. Its successes show
// neither that a node is spared from harm that began then, nor that the harm has ended.
func (p *report) isSpoolBefore(t time.Time) bool { return p.isLate && !p.until.After(t) }

// trimSpools removes the late reports from before and after all harm of the window.
func (w *window) trimSpools() {
	if len(w.harmed) == 0 {
		return
	}
	first := slices.MinFunc(w.harmed, func(a, b placedRow) int { return a.since.Compare(b.since) })
	last := slices.MaxFunc(w.harmed, func(a, b placedRow) int { return a.until.Compare(b.until) })
	w.reports = slices.DeleteFunc(w.reports, func(p *report) bool {
		isEarlier := p.since.Before(first.since) && p.isSpoolBefore(first.since)
		isLater := p.isLate && p.since.After(last.until)
		if isEarlier || isLater {
			w.seconds -= p.seconds
		}
		return isEarlier || isLater
	})
}

// lateHarmAt returns the time of a place's harm, and reports whether most of that harm has arrived late.
func (w *window) lateHarmAt(place harm.Subject) (h lateHarm, isLate bool) {
	var late float64
	for _, r := range w.harmed {
		if _, harmed := r.report.selects(&place, r.row); harmed && r.isLate {
			late += r.n
			h = h.with(r.report)
		}
	}
	return h, late > harm.Majority*w.sum(place, anyRow)
}

// othersDuring returns the requests of a wider place, without those of a narrow one, from the time of some late
// harm. What other nodes report when a spool arrives is of another time, and does not show that they were spared.
func (w *window) othersDuring(h lateHarm, wider, narrow harm.Subject) (sum harm.Ratio) {
	for _, p := range w.group.reports {
		if !h.hasEndOf(p) {
			continue
		}
		for i := range p.rows {
			r := &p.rows[i]
			selected, harmed := p.selects(&wider, r)
			if isNarrow, _ := p.selects(&narrow, r); isNarrow || !selected {
				continue
			}
			sum.Requests += r.n
			if harmed && r.symptom == w.symptom {
				sum.Harmed += r.n
			}
		}
	}
	return sum
}

// A pastOutage is a critical cause that has ended.
type pastOutage struct {
	place        harm.Subject
	symptom      *harm.Symptom
	since, until time.Time
}

// noteOutage remembers c if it is such a cause.
func (g *group) noteOutage(c *cause) {
	const maxOutages = 32

	if !c.over || !c.Critical || c.Rate > 0 {
		return
	}
	g.outages = append(g.outages, pastOutage{c.Place, c.symptom, c.beginning.Since, c.until})
	g.outages = g.outages[max(0, len(g.outages)-maxOutages):]
}

// dismissKnownHarm takes the symptom from the late requests of an outage that other gateways have shown. Its
// incident counts them from the store. Here they would look like another outage of one node.
func (g *group) dismissKnownHarm(p *report) {
	for _, o := range g.outages {
		if p.until.Before(o.since) || p.since.After(o.until) {
			continue
		}
		for i := range p.rows {
			r := &p.rows[i]
			if selected, harmed := p.selects(&o.place, r); selected && harmed && r.symptom == o.symptom {
				r.symptom = nil
				r.backend = nil // Only a row with a symptom blames one.
			}
		}
	}
}
