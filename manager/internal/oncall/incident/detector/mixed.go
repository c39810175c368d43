package detector

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// One outage can have several symptoms, as when a stopped backend gives both timeouts and failed lookups. Each has a
// part of the requests, and a rare one may never become a cause. This file lets a cause see the whole outage.

// otherFailures counts the requests at the place of a cause that fail with another symptom.
type otherFailures struct {
	all float64
	// unowned is the part of all that has no cause, and step the part of that since the last tick.
	unowned, step float64
	// last is the end of the latest report with unowned ones, and lastOwned that of the latest with others.
	last, lastOwned time.Time
}

// countOther adds a row of the place, if it has such failures.
func (c *cause) countOther(p *report, r *row) {
	if r.symptom == nil || r.symptom == c.symptom || r.symptom.Class != harm.Failed || c.Symptom.Class != harm.Failed {
		return
	}
	c.others.all += r.n
	isOwned := slices.ContainsFunc(p.group.causes, func(o *cause) bool {
		_, harmed := p.selects(&o.Place, r)
		return o.symptom == r.symptom && harmed
	})
	if isOwned {
		c.others.lastOwned = harm.Latest(c.others.lastOwned, p.until)
		return
	}
	c.others.unowned += r.n
	c.others.step += r.n
	c.others.last = harm.Latest(c.others.last, p.until)
}

// withOthers returns how many times as many requests fail as a cause owns, if it is a part of an outage, and
// otherwise 1.
func (c *cause) withOthers() float64 {
	times := 1 + c.others.all/max(c.all.Harmed, 1)
	if times > 1 && (c.Share*c.concentration()*times >= outageShare || c.isTotal()) {
		return times
	}
	return 1
}

// describeOthers adds to a finding the failures that no other finding has.
func (c *cause) describeOthers(f *harm.Finding) {
	if !c.isMixed || c.others.unowned == 0 {
		return
	}
	f.IsMixed = true
	f.EndpointShare = min(1, f.EndpointShare*(1+c.others.unowned/max(c.all.Harmed, 1)))
	if c.others.last.After(c.others.lastOwned) {
		f.Until = harm.Latest(f.Until, c.others.last)
	}
}
