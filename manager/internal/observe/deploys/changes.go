package deploys

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

const (
	// handover is the longest time between the start of a process and the end of the one that it replaces, in
	// either order. Anything longer is scaling, unless no old process is left within wholeHandover.
	handover      = 30 * time.Second
	wholeHandover = 10 * time.Minute
)

// A change is the start of a process that replaces another, or brings a version that was not running.
type change struct {
	new, old        *process // old may be nil with bringsVersion
	previousVersion string
	bringsVersion   bool
}

// changes returns the changes in the order of their starts.
func (f *fleet) changes() (all []change) {
	replaced := f.replacements()
	for i, p := range f.processes {
		c := change{new: p, old: replaced[p]}
		if c.old != nil {
			c.previousVersion = c.old.Version
		}
		if before := otherVersionBefore(p, f.processes[:i]); before != nil {
			c.bringsVersion = true
			c.previousVersion = before.Version
		}
		if c.old != nil || c.bringsVersion {
			all = append(all, c)
		}
	}
	return all
}

// otherVersionBefore returns the process that ran last before p, unless the version of p was running or ran last.
func otherVersionBefore(p *process, earlier []*process) (last *process) {
	for _, e := range earlier {
		isRunning := e.ranAt(p.Start)
		if isRunning && e.Version == p.Version {
			return nil
		}
		wasKnown := e.First.Before(p.First.Add(-p.Interval / 2))
		if wasKnown && (last == nil || isRunning || e.Newest.After(last.Newest)) {
			last = e
		}
	}
	if last == nil || last.Version == p.Version {
		return nil
	}
	return last
}

// replacements pairs the ended processes with their successors, which are the keys.
func (f *fleet) replacements() map[*process]*process {
	ended := f.where(func(p *process) bool { return p.hasEnded })
	slices.SortStableFunc(ended, func(a, b *process) int { return a.Newest.Compare(b.Newest) })
	replaced := map[*process]*process{}
	for _, old := range ended {
		if p := f.successorOf(old, replaced); p != nil {
			replaced[p] = old
		}
	}
	return replaced
}

// successorOf returns the first process that can have replaced old and is not taken, or nil.
func (f *fleet) successorOf(old *process, taken map[*process]*process) (distant *process) {
	for _, p := range f.processes {
		mayFollow := p.Start.After(old.First) && (!p.hasEnded || p.hasOutlived(old))
		if !mayFollow || taken[p] != nil {
			continue
		}
		apart := max(old.Newest.Sub(p.Start), p.Start.Sub(old.endedBy()))
		if apart <= handover {
			return p
		}
		closerOneWouldShow := f.now.After(old.overdueAt().Add(old.Interval))
		if distant == nil && apart <= wholeHandover && closerOneWouldShow && f.replacesAll(p) {
			distant = p
		}
	}
	return distant
}

// replacesAll reports whether p has outlived all processes that had reported before its start.
func (f *fleet) replacesAll(p *process) bool {
	return !f.has(func(e *process) bool {
		isOutlived := e.hasEnded && p.hasOutlived(e) && e.Newest.Sub(p.Start) <= wholeHandover
		return e.First.Before(p.Start) && !isOutlived
	})
}

// isCertain reports whether a change cannot be an added replica that has ended with the others, or whose export
// has overtaken theirs.
func (f *fleet) isCertain(c change) bool {
	if c.bringsVersion {
		return true
	}
	reportsSteadily := c.new.Newest.Sub(timerange.Later(c.new.First, c.new.Resumed)) >= lastLooks*c.new.Interval
	if !c.new.hasOutlived(c.old) || (f.isResuming && !reportsSteadily) {
		return false
	}
	arrived := f.where(func(p *process) bool { return !p.Start.Before(c.new.Start) })
	missing := f.where(func(p *process) bool { return p.hasEnded && p.Newest.After(c.old.Newest.Add(-p.Interval)) })
	othersWereDue := f.now.Sub(c.new.First) > c.old.Interval
	return len(arrived) >= len(missing) || othersWereDue
}
