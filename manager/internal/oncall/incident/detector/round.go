package detector

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A round has a report of each gateway of a group. Only whole rounds are judged, so the order and the
// moments of the reports do not matter. One report alone would be a sample of one node, not of the group.
type round struct {
	// mark is the clock's mark from which each gateway owes a report.
	mark    time.Time
	reports []*report
}

// closeRound takes a group's reports if the round is whole, and reports whether it was. It waits one
// interval for a gateway that was in the round before.
func (j *judge) closeRound(g *group, now time.Time) bool {
	r := &g.round
	if now.Sub(r.mark).Abs() > 2*harm.ExportInterval { // the first round, or the clock was set
		r.mark = now.Truncate(harm.ExportInterval)
	}
	if len(r.reports) == 0 || now.Before(r.mark) {
		return false
	}
	for _, s := range g.senders {
		if s.heard.Before(r.mark) && r.mark.Sub(s.heard) <= harm.ExportInterval && now.Sub(r.mark) < harm.ExportInterval {
			return false
		}
	}
	slices.SortStableFunc(r.reports, func(a, b *report) int { return a.until.Compare(b.until) })
	// The first gateways of a new group each stand for all of it, until the others have reported.
	first := slices.MinFunc(r.reports, func(a, b *report) int { return a.since.Compare(b.since) })
	scale := min(1, (r.reports[len(r.reports)-1].until.Sub(first.since)+time.Second).Seconds()/max(g.seconds, 1))
	g.seconds *= scale
	for _, p := range r.reports {
		p.at, p.seconds = now, p.seconds*scale
		if len(p.rows) > 0 {
			g.reports = append(g.reports, p)
			g.rows += len(p.rows)
			j.rows += len(p.rows)
		}
	}
	j.dropOldReports(g, now)
	for j.rows > maxRows {
		j.dropReport(j.largestGroup())
	}
	*r = round{mark: timerange.Later(r.mark, now.Add(-harm.Tick).Truncate(harm.ExportInterval)).Add(harm.ExportInterval)}
	return true
}

func (j *judge) dropOldReports(g *group, now time.Time) {
	for len(g.reports) > 0 && now.Sub(g.reports[0].at) > keepRows {
		j.dropReport(g)
	}
}

// dropReport forgets the oldest report of a group.
func (j *judge) dropReport(g *group) {
	rows := len(g.reports[0].rows)
	g.rows -= rows
	j.rows -= rows
	g.reports[0] = nil
	g.reports = g.reports[1:]
}

// largestGroup returns the group with the most rows. A thin group needs minutes of reports, which a busy one must not displace.
func (j *judge) largestGroup() (largest *group) {
	for _, g := range j.groups {
		if largest == nil || g.rows > largest.rows {
			largest = g
		}
	}
	return largest
}

// longReport is the time that a round waits for.
const longReport = harm.ExportInterval + harm.ExportInterval/2

// isLong reports whether a timely report covers more than that.
func (p *report) isLong() bool {
	return !p.isLate && p.until.Sub(p.since) > longReport
}

// covered returns the time of an export's requests by the manager's clock.
func covered(x *tally.Export, now time.Time) (since, until time.Time) {
	var skew time.Duration
	if delay := now.Sub(x.Until); delay < -harm.Tick || (delay > harm.ReportDelay && !x.IsLate) {
		skew = delay
	}
	// A node collects a moment after the mark.
	return x.Since.Add(skew).Truncate(time.Second), x.Until.Add(skew).Truncate(time.Second)
}
