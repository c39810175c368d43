package detector

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A window holds the reports of a group since some time, and looks at one symptom in them.
type window struct {
	group   *group
	symptom *harm.Symptom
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

// window returns the reports that the ticks from since on have seen. s may be nil.
func (j *judge) window(g *group, s *harm.Symptom, since time.Time) *window {
	w := &window{group: g, symptom: s}
	first, _ := slices.BinarySearchFunc(g.reports, since.Add(-harm.Tick+harm.TickDelay), func(p *report, t time.Time) int { return p.at.Compare(t) })
	for _, p := range g.reports[first:] {
		w.reports = append(w.reports, p)
		w.seconds += p.seconds
		for i := range p.rows {
			if r := &p.rows[i]; s != nil && r.symptom == s && !r.ofStrangers() {
				w.harmed = append(w.harmed, placedRow{report: p, row: r})
			}
		}
	}
	w.trimSpools()
	return w
}

// endBefore drops the reports that the ticks from a time on have seen.
func (w *window) endBefore(t time.Time) {
	for n := len(w.reports) - 1; n >= 0 && !w.reports[n].at.Before(t.Add(-harm.Tick+harm.TickDelay)); n-- {
		w.reports, w.seconds = w.reports[:n], w.seconds-w.reports[n].seconds
	}
}

// each calls do for the rows of a place.
func (w *window) each(place harm.Subject, do func(*report, *row)) {
	for _, p := range w.reports {
		for i := range p.rows {
			if selected, _ := p.selects(&place, &p.rows[i]); selected {
				do(p, &p.rows[i])
			}
		}
	}
}

// sum counts the harmed requests of a place that match.
func (w *window) sum(place harm.Subject, match func(placedRow) bool) (n float64) {
	for _, r := range w.harmed {
		if _, harmed := r.report.selects(&place, r.row); harmed && match(r) {
			n += r.n
		}
	}
	return n
}

func anyRow(placedRow) bool         { return true }
func unexplained(r placedRow) bool  { return !r.explained }
func withoutOwner(r placedRow) bool { return r.owner == nil }

// requests counts the requests of a place, in all and by its subjects. It leaves out what some parts account for.
func (w *window) requests(place harm.Subject, except ...part) (all float64, by map[*profile]float64) {
	by = map[*profile]float64{}
	w.each(place, func(p *report, r *row) {
		for i := range except {
			if selected, harmed := p.selects(&except[i].place, r); harmed || (selected && r.symptom == nil && len(r.endpoint.route.callees) == 1) {
				return
			}
		}
		all += r.n
		p.each(r, func(s *profile, _ bool) { by[s] += r.n })
	})
	by[w.group.profile] = all
	return all, by
}

func (w *window) length() time.Duration { return time.Duration(w.seconds * 1e9) }

// busyFor returns the time that a place's requests fill in effect: even traffic of that length has as many
// pairs of requests within one export interval.
func (w *window) busyFor(place harm.Subject) time.Duration {
	intervals := map[time.Duration]float64{}
	w.each(place, func(p *report, r *row) {
		intervals[w.reports[len(w.reports)-1].at.Sub(p.at)/harm.ExportInterval] += r.n
	})
	var m moments
	for _, n := range intervals {
		m = m.plus(momentsOf(harm.Ratio{Requests: n}))
	}
	n := m.Single.Requests
	return min(w.length(), time.Duration(float64(harm.ExportInterval)*n*n/max(m.Pairs.Requests, 1)))
}

func (w *window) all() (n float64) {
	w.each(w.group.Subject, func(_ *report, r *row) { n += r.n })
	return n
}
