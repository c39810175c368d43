package activity

import "slices"

// index holds all keys, and those of each kind in order.
type index struct {
	byID    map[keyID]*key
	ordered [numKinds][]*key
	added   [numKinds][]*key // not yet in ordered
	dropped [numKinds]bool   // ordered or added has keys that are gone
	drops   int              // how many keys were dropped, ever
}

func (x *index) get(id keyID) *key { return x.byID[id] }

func (x *index) make(id keyID) *key {
	if x.byID == nil {
		x.byID = map[keyID]*key{}
	}
	k := &key{id: id}
	x.byID[id] = k
	x.added[id.kind] = append(x.added[id.kind], k)
	return k
}

// drop removes a key. Call release after the last one.
func (x *index) drop(k *key) {
	delete(x.byID, k.id)
	k.dropped, x.dropped[k.id.kind] = true, true
	x.drops++
}

// of returns the keys of a kind in order. The slice is replaced, not changed, when keys
// come and go. Only the new keys are sorted, because they are usually few.
func (x *index) of(kd kind) []*key {
	old, added := x.ordered[kd], x.added[kd]
	if len(added) == 0 && !x.dropped[kd] {
		return old
	}
	compare := func(a, b *key) int { return a.id.compare(&b.id) }
	slices.SortFunc(added, compare)
	keys := make([]*key, 0, len(old)+len(added))
	for _, k := range added {
		before, _ := slices.BinarySearchFunc(old, k, compare)
		keys, old = append(append(keys, old[:before]...), k), old[before:]
	}
	keys = append(keys, old...)
	if x.dropped[kd] {
		keys = slices.DeleteFunc(keys, func(k *key) bool { return k.dropped })
	}
	x.ordered[kd], x.added[kd], x.dropped[kd] = keys, nil, false
	return keys
}

// release frees the dropped keys, which a kind that nobody reads would otherwise keep.
func (x *index) release() {
	for kd := range numKinds {
		x.of(kd)
	}
}
