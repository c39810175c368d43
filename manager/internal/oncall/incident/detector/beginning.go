package detector

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// beginningAt returns the beginning of the harm at a part. Nodes report before and after each change, so no
// report has requests of both sides.
func (w *window) beginningAt(p part) (b harm.Beginning) {
	const (
		// A report with fewer harmed requests, or with a share that is maxDilution times lower, may be noise
		// from before the harm.
		minReportHarmed = 3
		maxDilution     = 10
	)

	var provenBy time.Time
	b.Gap = w.length() / time.Duration(max(p.Harmed, 1))
	sums := map[*profile]harm.Ratio{} // by revision
	for _, report := range w.reports {
		if !provenBy.IsZero() && !report.since.Before(provenBy) {
			continue
		}
		var r harm.Ratio
		for i := range report.rows {
			row := &report.rows[i]
			if selected, harmed := report.selects(&p.place, row); selected {
				r.Requests += row.n
				if harmed && row.symptom == w.symptom {
					r.Harmed += row.n
				}
			}
		}
		if r.Share() <= p.usual {
			continue
		}
		if b.Since.IsZero() || report.since.Before(b.Since) {
			b.Since, b.Interval = report.since, report.until.Sub(report.since)
		}
		r = r.Plus(sums[report.revision])
		sums[report.revision] = r
		if r.Harmed < minReportHarmed || r.Above(p.usual) < harm.PartEvidence/2 || r.Share() < p.Share()/maxDilution {
			continue
		}
		if provenBy.IsZero() {
			b.Proven = report.since
			provenBy = report.until
			b.Seen = report.at
		}
		if of := report.revision; of != nil {
			b.Under = harm.Union(b.Under, []binnacle.Revision{of.Subject.Revision})
		} else if w.group.newest != 0 { // the node's own file
			b.Under = harm.Union(b.Under, []binnacle.Revision{0})
		}
	}
	return b
}

// lastServed returns when the last requests began that a cause's place served before it, or zero. It goes back until
// it has some number of them.
func (j *judge) lastServed(g *group, c *cause, requests float64) time.Time {
	var served float64
	for _, p := range slices.Backward(j.window(g, nil, c.Onset.Add(-keepRows)).reports) {
		for i := range p.rows {
			if selected, _ := p.selects(&c.Place, &p.rows[i]); selected && p.rows[i].symptom == nil && p.at.Before(c.Onset) {
				served += p.rows[i].n
			}
		}
		if served >= requests {
			return p.since
		}
	}
	return time.Time{}
}
