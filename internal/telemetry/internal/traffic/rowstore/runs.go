package rowstore

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file says when the processes of unmanaged gateways began and ended. It stores nothing.

// maxRuns bounds the runs of one sender. The oldest go first.
const maxRuns = 64

// A run has the fields of a tally.Run.
type run struct {
	group            binnacle.Group
	service, version string

	start, first, before, newest int64 // before is the time of the export before the newest
	heard, resumed               int64
	shift                        int64
	interval                     int64 // that of its sender while it ran; a successor under its name disturbs that

	isRestored bool
	// isIdle says that it has reported no traffic, and neverIdle that all its further exports will have points.
	isIdle, neverIdle bool
}

func (r *run) hasVersionOf(x *Export) bool {
	isUnknown := r.isRestored && r.service == ""
	return isUnknown || r.version == x.Version
}

// lastBefore returns the time of the newest export, apart from the one of time at.
func (r *run) lastBefore(at int64) int64 {
	if at-r.newest < increases.ExportSkew && r.before != 0 {
		return r.before
	}
	return r.newest
}

// noteRun adds an export with traffic to its run.
func (w *Writer) noteRun(n *node) {
	if w.Managed || w.Service {
		return
	}
	// The empty exports were those of this process, or of one that intake could not tell from it.
	n.runs = slices.DeleteFunc(n.runs, func(r *run) bool {
		return r.isIdle && r.hasVersionOf(&w.Export) && r.newest >= w.Start
	})
	var found *run
	for _, r := range slices.Backward(n.runs) {
		start := w.Start - w.Shift + r.shift
		last := r.lastBefore(w.Time) - r.shift + w.Shift
		startedSince := start != r.start && w.startedAfter(last)
		if !r.hasVersionOf(&w.Export) || startedSince {
			continue
		}
		if found == nil || start == r.start {
			found = r
		}
	}
	if found == nil {
		found = n.addRun(&w.Export)
	}
	found.add(&w.Export, n.interval)
	found.isIdle = false
	found.neverIdle = w.IsKrakenD && !w.hasDeltas()
	if w.Start != 0 && !w.hasUnknownStart() {
		found.start = min(cmp.Or(found.start, w.Start), w.Start)
	}
	found.first = max(found.first, found.start)
}

// noteIdleRun adds an export without traffic to its run.
func (n *node) noteIdleRun(x *Export) {
	if x.Managed || x.Service {
		return
	}
	for _, r := range slices.Backward(n.runs) {
		if !r.hasVersionOf(x) {
			continue
		}
		if x.IsEmpty && r.neverIdle {
			break
		}
		if x.IsEmpty || r.isIdle { // Otherwise its traffic can follow in another part, and show a restart.
			r.add(x, n.interval)
		}
		return
	}
	r := n.addRun(x)
	r.isIdle = true
	r.add(x, n.interval)
}

func (n *node) addRun(x *Export) *run {
	if len(n.runs) == maxRuns {
		n.runs = slices.Delete(n.runs, 0, 1)
	}
	r := &run{first: x.Time, newest: x.Time, shift: x.Shift}
	n.runs = append(n.runs, r)
	return r
}

func (r *run) add(x *Export, interval int64) {
	if !x.IsEmpty {
		for _, t := range []*int64{&r.start, &r.first, &r.before, &r.newest} {
			if *t != 0 {
				*t += x.Shift - r.shift
			}
		}
		r.shift = x.Shift
	}
	now := time.Now().UnixMilli()
	if r.interval != 0 && now-r.heard > r.interval*3/2 {
		r.resumed = now
	}
	if x.Time-r.newest >= increases.ExportSkew {
		r.before = r.newest
		r.newest = x.Time
		r.interval = interval
	}
	r.heard = now
	r.group = x.Group
	r.service = x.ServiceName
	r.version = x.Version
}

// restoreRun adds the last run of a stored process.
func (n *node) restoreRun(p *process) {
	if !p.Managed {
		n.runs = []*run{{group: p.Group, first: p.First, newest: p.Newest, heard: p.Newest, shift: p.shift, interval: n.interval, isRestored: true}}
	}
}

// Runs implements tally.Store.
func (db *DB) Runs(since time.Time) (all []tally.Run) {
	optional := func(at int64) time.Time {
		if at == 0 {
			return time.Time{}
		}
		return time.UnixMilli(at)
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	for id, n := range db.nodes {
		for _, r := range n.runs {
			if r.heard < since.UnixMilli() {
				continue
			}
			all = append(all, tally.Run{
				Node: id, Group: r.group, Service: r.service, Version: r.version,
				Start: optional(r.start), First: time.UnixMilli(r.first), Newest: time.UnixMilli(r.newest),
				Heard: time.UnixMilli(r.heard), Resumed: optional(r.resumed),
				Interval: time.Duration(r.interval) * time.Millisecond, IsRestored: r.isRestored,
			})
		}
	}
	return all
}
