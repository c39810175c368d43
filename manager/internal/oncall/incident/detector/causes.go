package detector

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// IsRevoked reports whether a finding rejects only keys that an operator has revoked. Gateways take those
// for any invalid key.
func (d *Detector) IsRevoked(f *harm.Finding, now time.Time) bool {
	if d.o.Revoked == nil || f.Symptom.Reason != reason.APIKeyInvalid {
		return false
	}
	group := f.Place.Group
	for digest := range f.Consumers {
		name, since := "", f.Onset
		d.mu.Lock()
		if p := d.judge.group(group).profiles[harm.Subject{Group: group, Consumer: digest}]; p != nil {
			name = p.name
			since = timerange.Earlier(since, p.Admitted) // it may have been revoked in a pause
		}
		d.mu.Unlock()
		if name == "" || !d.o.Revoked(group, name, since.Add(-established)) {
			return false
		}
	}
	// It takes a moment to see whose requests are missing.
	return len(f.Consumers) > 0 || (now.Sub(f.Onset) < time.Minute && d.o.Revoked(group, "", f.Onset.Add(-time.Minute)))
}

// Accept makes the level of some findings usual. They are over at the next tick.
func (d *Detector) Accept(ending string, findings ...harm.Finding) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range findings {
		g := d.judge.group(f.Place.Group)
		if i := slices.IndexFunc(g.causes, func(c *cause) bool { return c.id == f.ID }); i >= 0 {
			g.causes[i].accept(g, ending)
		}
	}
}

// Resume continues a cause that was recorded before a restart, and had harmed some requests by then.
func (d *Detector) Resume(recorded harm.Cause, harmed float64, written, now time.Time) harm.Finding {
	const (
		// A usual share of zero would make one request infinite evidence.
		minUsualShare = 1e-6
		// The stored share weighs little, so that new reports soon replace it.
		resumedRequests = 10
	)

	d.mu.Lock()
	defer d.mu.Unlock()
	c := &cause{Cause: recorded}
	g := d.judge.group(c.Place.Group)
	d.judge.causes++
	c.id = d.judge.causes
	c.Usual = max(c.Usual, minUsualShare)
	c.unseen = now.Sub(written).Seconds()
	c.earlier = harmed
	c.earlierSeconds = max(written.Sub(c.Onset), harm.ExportInterval).Seconds()
	c.begin(d.judge.intern(c.Symptom), now)
	c.recent = harm.Ratio{Requests: resumedRequests, Harmed: resumedRequests * c.Share}
	if c.Rate == 0 { // Its harm may have ended before this start.
		c.last = cmp.Or(c.IdleSince, timerange.Later(c.Onset, written.Add(-harm.ReportDelay)))
	}
	if c.Rate > 0 {
		c.recent = harm.Ratio{Requests: resumedRequests * (1 - c.Share), Harmed: resumedRequests}
		c.recentSeconds = resumedRequests / c.Rate
	}
	if c.isAbsence() {
		c.resumeAbsence(g, now)
	}
	f := c.finding(g)
	g.causes = append(g.causes, c)
	return f
}
