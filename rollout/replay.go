package rollout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/state"
)

// applyLocked applies one stored record, or its deletion, to memory.
func (m *memory) applyLocked(c state.Change) error {
	_, name, _ := strings.Cut(strings.TrimPrefix(c.Key, keyAll), "/")
	g, id := binnacle.Group(name), binnacle.NodeID(name)
	switch kind := strings.TrimSuffix(c.Key, name); {
	case kind == keyCommon:
		return ifNewer(c, m.common.version, m.setCommonLocked)
	case kind == keyGroups:
		grp := m.groupLocked(g)
		return ifNewer(c, grp.version, func(r groupRecord, v int64) { grp.rec, grp.version = r, v })
	case kind == keyDesired:
		grp := m.groupLocked(g)
		return ifNewer(c, grp.desiredVersion, func(r desiredRecord, v int64) {
			grp.desired, grp.desiredVersion = r, v
			m.wakeGroupLocked(g)
		})
	case kind == keySteps:
		grp := m.groupLocked(g)
		return ifNewer(c, grp.stepsVersion, func(r stepsRecord, v int64) {
			grp.setSteps(r, v)
			m.wakeGroupLocked(g)
		})
	case kind == keyRevisions:
		return m.applyRevisionLocked(name, c)
	case kind == keyRollouts:
		return m.applyRolloutLocked(name, c)
	case (kind == keyOrders || kind == keyLedgers) && c.Deleted:
		m.forgetLocked(id)
	case kind == keyOrders:
		n := m.nodeLocked(id)
		return ifNewer(c, n.orderVersion, func(r orderRecord, v int64) {
			n.order, n.orderVersion, n.group = r, v, cmp.Or(r.Group, n.group)
			m.wakeLocked(n)
		})
	case kind == keyLedgers:
		if n := m.nodeLocked(id); !n.reported { // otherwise memory is newer
			return ifNewer(c, 0, func(r ledgerRecord, _ int64) { n.ledger, n.group = r, cmp.Or(n.group, r.Group) })
		}
	}
	return nil
}

func (m *memory) applyRevisionLocked(name string, c state.Change) error {
	g, digits, _ := strings.Cut(name, "/")
	number, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return fmt.Errorf("read %s: %w", c.Key, err)
	}
	grp := m.groupLocked(binnacle.Group(g))
	i, known := slices.BinarySearchFunc(grp.revisions, number, func(r *storedRevision, n uint64) int { return cmp.Compare(uint64(r.Number), n) })
	return ifNewer(c, 0, func(r revisionRecord, v int64) {
		if known {
			grp.revisions = slices.Delete(grp.revisions, i, i+1)
		}
		if !c.Deleted {
			grp.revisions = slices.Insert(grp.revisions, i, &storedRevision{r, v})
		}
	})
}

func (m *memory) applyRolloutLocked(name string, c state.Change) error {
	number, err := strconv.ParseUint(name, 10, 64)
	if err != nil {
		return fmt.Errorf("read %s: %w", c.Key, err)
	}
	i, known := slices.BinarySearchFunc(m.rollouts, number, func(r *rollout, n uint64) int { return cmp.Compare(r.number, n) })
	switch {
	case c.Deleted && known:
		m.rollouts = slices.Delete(m.rollouts, i, i+1)
	case known:
		r := m.rollouts[i]
		return ifNewer(c, r.version, func(rec rolloutRecord, v int64) {
			r.rec, r.version, r.unstored, r.gone, m.unobserved = rec, v, false, nil, true
		})
	case !c.Deleted:
		return ifNewer(c, 0, func(rec rolloutRecord, v int64) {
			m.rollouts, m.unobserved = slices.Insert(m.rollouts, i, &rollout{number: number, rec: rec, version: v}), true
		})
	}
	return nil
}

// ifNewer calls set with the record of c if it is newer than the version have. A
// deletion gives the zero record and version 0.
func ifNewer[T any](c state.Change, have int64, set func(record T, version int64)) error {
	var r T
	if c.Deleted {
		set(r, 0)
	} else if c.Version > have {
		if err := json.Unmarshal(c.Value, &r); err != nil {
			return fmt.Errorf("decode %s: %w", c.Key, err)
		}
		set(r, c.Version)
	}
	return nil
}

// deletableLocked returns the keys of the records in memory that a leader may have
// deleted.
func (m *memory) deletableLocked() map[string]bool {
	keys := make(map[string]bool)
	for g, grp := range m.groups {
		if grp.stepsVersion != 0 {
			keys[stepsKey(g)] = true
		}
		for _, r := range grp.revisions {
			keys[revisionKey(g, r.Number)] = true
		}
	}
	for _, r := range m.rollouts {
		keys[rolloutKey(r.number)] = true
	}
	for id, n := range m.nodes {
		if n.orderVersion != 0 {
			keys[orderKey(id)] = true
		}
	}
	return keys
}
