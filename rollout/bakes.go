package rollout

import "github.com/binnacle-project/binnacle"

// bakeNotifier tells the telemetry which groups need frequent roll-ups. Only Run uses it.
type bakeNotifier struct {
	db     *store
	target Bakes                   // may be nil
	baking map[binnacle.Group]bool // as last sent to target
}

// notify publishes the set of baking groups when it changes.
func (b *bakeNotifier) notify() {
	if b.target == nil {
		return
	}
	b.db.mu.Lock()
	is := make(map[binnacle.Group]bool)
	for g, grp := range b.db.groups {
		if grp.desired.Fine {
			is[g] = true
		}
	}
	b.db.mu.Unlock()
	for g := range b.baking {
		if !is[g] {
			b.target.SetBake(g, false)
			delete(b.baking, g)
		}
	}
	for g := range is {
		if !b.baking[g] {
			b.target.SetBake(g, true)
			b.baking[g] = true
		}
	}
}
