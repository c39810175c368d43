package deploys

import (
	"slices"
	"time"
)

// A crash loop needs no deploy, and has no verdict. This file finds one in the processes of a service.

const (
	// loopRestarts is how many restarts of one replica make a crash loop. One or two are a team's daily work.
	loopRestarts = 3
	// A process has crashed soon if its exports end within crashedSoon of its start. That is just under a minute,
	// so that the export at the minute counts.
	crashedSoon = 55 * time.Second
	// A crash loop is over when its last process has lived calmLives times as long as those before it, within bounds.
	calmLives        = 3
	minCalm, maxCalm = 5 * time.Minute, 20 * time.Minute
)

// A restartLoop is the processes of one replica and one version that have each followed another, the oldest first. All but the last
// have lived for less than loopWithin.
type restartLoop []*process

func (l restartLoop) last() *process { return l[len(l)-1] }

func lifeOf(p *process) time.Duration { return p.Newest.Sub(p.Start) }

// isFast reports whether two processes in a row have crashed soon. Deploys do not follow each other that quickly.
func (l restartLoop) isFast() bool {
	for i := 1; i < len(l)-1; i++ {
		if lifeOf(l[i-1]) < crashedSoon && lifeOf(l[i]) < crashedSoon {
			return true
		}
	}
	return false
}

// crashLoop returns the loop with the latest restart, or nil.
func (f *fleet) crashLoop() restartLoop {
	before := f.restarts()
	for _, last := range slices.Backward(f.processes) {
		var loop restartLoop
		for p := last; before[p] != nil && (p == last || lifeOf(p) < loopWithin); p = before[p] {
			loop = append(loop, p)
		}
		if len(loop) >= loopRestarts {
			slices.Reverse(loop)
			return loop
		}
	}
	return nil
}

// restarts pairs processes with their successors of the same version, which are the keys. A container keeps its
// name however long its back-off is.
func (f *fleet) restarts() map[*process]*process {
	before := map[*process]*process{}
	isFollowed := map[*process]bool{}
	latest := map[string]*process{} // by name
	for _, p := range f.processes {
		old := latest[string(p.Node)]
		latest[string(p.Node)] = p
		if old != nil && old.Version == p.Version && p.Start.After(old.Start) && p.Start.Sub(old.Newest) <= loopWithin {
			before[p] = old
			isFollowed[old] = true
		}
	}
	for p, old := range f.replacements() {
		if before[p] == nil && !isFollowed[old] && old.Version == p.Version {
			before[p] = old
		}
	}
	return before
}

// lasts reports whether the next crash of a loop can still come.
func (f *fleet) lasts(l restartLoop) bool {
	last := l.last()
	if f.has(func(p *process) bool { return p.Start.After(last.Start) && p.Version != last.Version }) {
		return false
	}
	var longest time.Duration
	for _, p := range l[len(l)-loopRestarts : len(l)-1] {
		longest = max(longest, lifeOf(p))
	}
	hasCalmed := lifeOf(last) >= min(max(calmLives*longest, minCalm), maxCalm)
	return !hasCalmed && f.now.Sub(last.Heard) <= loopWithin
}
