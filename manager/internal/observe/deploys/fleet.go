package deploys

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const (
	// maxText bounds each text that a sender chooses, in bytes, so that a verdict fits into an event.
	maxText = 200
	// maxProcesses bounds the processes of a service that are considered. Those that ended first are left out.
	maxProcesses = 1000
	// sdkInterval stands in for an interval that is not known.
	sdkInterval = time.Minute
)

// A service is what is deployed. Most groups have one.
type service struct {
	group binnacle.Group
	name  string
}

func serviceOf(g binnacle.Group, name string) service { return service{g, words.Clip(name, maxText)} }

type process struct {
	tally.Run
	// hasEnded says that it has missed an export.
	hasEnded         bool
	isStartEstimated bool
}

// overdueAt returns the time by which a running process has exported again.
func (p *process) overdueAt() time.Time {
	const minTransit = 5 * time.Second
	return p.Newest.Add(p.Interval + max(p.Interval/2, minTransit))
}

// endedBy returns the time of the export that an ended process has missed.
func (p *process) endedBy() time.Time { return p.Newest.Add(p.Interval) }

func (p *process) hasOutlived(old *process) bool {
	return p.Start.After(old.Newest) || p.Newest.After(old.endedBy())
}

// ranAt reports whether p may have been running at a time.
func (p *process) ranAt(t time.Time) bool {
	return p.Start.Before(t) && (!p.hasEnded || p.overdueAt().After(t))
}

// A fleet is the recent processes of one service at one moment.
type fleet struct {
	now          time.Time
	watchedSince time.Time
	processes    []*process // by their starts
	interval     time.Duration
	// isResuming says that exports have just been interrupted. They return one by one, so a process that
	// seems to have ended may not have.
	isResuming bool
}

// newFleet takes over runs. watchedSince is the time before which this manager may have missed exports.
func newFleet(runs []tally.Run, now, watchedSince time.Time) *fleet {
	slices.SortFunc(runs, func(a, b tally.Run) int { return b.Newest.Compare(a.Newest) })
	runs = runs[:min(len(runs), maxProcesses)]
	f := &fleet{now: now, watchedSince: watchedSince, interval: usualInterval(runs)}
	resumed := watchedSince
	for _, r := range runs {
		resumed = timerange.Later(resumed, r.Resumed)
	}
	f.isResuming = now.Sub(resumed) < tally.LateAfter(f.interval, false)
	for _, r := range runs {
		if r.Start.IsZero() && (hasTrafficSince(r, runs) || f.borrowsName(r, runs)) {
			continue
		}
		p := &process{Run: r, isStartEstimated: r.Start.IsZero()}
		p.Version = words.Clip(p.Version, maxText)
		p.Interval = cmp.Or(p.Interval, f.interval)
		p.Start = cmp.Or(p.Start, p.First.Add(-p.Interval))
		p.hasEnded = now.Sub(p.Heard) > p.overdueAt().Sub(p.Newest)
		f.processes = append(f.processes, p)
	}
	slices.SortFunc(f.processes, func(a, b *process) int { return cmp.Or(a.Start.Compare(b.Start), cmp.Compare(a.Node, b.Node)) })
	return f
}

// usualInterval returns the median of the known intervals.
func usualInterval(runs []tally.Run) time.Duration {
	var known []time.Duration
	for _, r := range runs {
		if r.Interval != 0 {
			known = append(known, r.Interval)
		}
	}
	if len(known) == 0 {
		return sdkInterval
	}
	slices.Sort(known)
	return known[(len(known)-1)/2]
}

// hasTrafficSince reports whether a run without requests has gone on under another name. Behind one address,
// only the first request tells a process from its replicas.
func hasTrafficSince(idle tally.Run, runs []tally.Run) bool {
	return slices.ContainsFunc(runs, func(r tally.Run) bool {
		return r.Version == idle.Version && !r.Start.IsZero() && r.Start.Before(idle.First) && r.First.After(idle.Newest)
	})
}

// borrowsName reports whether a run without requests has the name of a replica that still reports. It then
// says nothing about when its process began.
func (f *fleet) borrowsName(idle tally.Run, runs []tally.Run) bool {
	return slices.ContainsFunc(runs, func(r tally.Run) bool {
		isReporting := f.now.Sub(r.Heard) <= f.interval*3/2
		return r.Node == idle.Node && r.Version == idle.Version && !r.Start.IsZero() && isReporting
	})
}

func (f *fleet) where(keep func(*process) bool) (found []*process) {
	for _, p := range f.processes {
		if keep(p) {
			found = append(found, p)
		}
	}
	return found
}

func (f *fleet) has(match func(*process) bool) bool { return slices.ContainsFunc(f.processes, match) }
