package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/state"
)

// write is the one way in which the service writes its records. The caller holds
// s.changes and brings memory up to date itself, so follow skips the write. A write
// that failed and happened all the same reaches memory through follow.
func (s *Service) write(ctx context.Context, conds []state.Cond, ops []state.Op) (int64, error) {
	version, err := s.o.Store.TxnVersion(ctx, conds, ops)
	if err == nil {
		s.own = append(s.own, version)
	}
	return version, err
}

// follow applies what other managers wrote. A batch becomes visible as a whole.
func (s *Service) follow(ctx context.Context, batch []state.Change) error {
	s.changes.Lock()
	defer s.changes.Unlock()
	if batch[0].Resync {
		return s.load(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range batch {
		i, own := slices.BinarySearch(s.own, c.Version)
		if s.own = s.own[i:]; own || c.Version <= s.loaded {
			continue
		}
		if err := s.applyLocked(c); err != nil {
			return err
		}
	}
	return nil
}

// load makes memory equal to the state. The caller holds s.changes, or is Open.
func (s *Service) load(ctx context.Context) error {
	kvs, err := s.o.Store.ListFrom(ctx, keyAll, keyCommon) // the blobs sort before it
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	gone := s.deletableLocked()
	for _, kv := range kvs {
		delete(gone, kv.Key)
		s.loaded = max(s.loaded, kv.Version)
		if err := s.applyLocked(state.Change{KV: kv}); err != nil {
			return err
		}
	}
	for key := range gone {
		if err := s.applyLocked(state.Change{KV: state.KV{Key: key}, Deleted: true}); err != nil {
			return err
		}
	}
	return nil
}

// deletableLocked returns the keys of the records in memory that a leader may have
// deleted.
func (s *Service) deletableLocked() map[string]bool {
	keys := make(map[string]bool)
	for g, l := range s.lines {
		if l.stepsAt != 0 {
			keys[stepsKey(g)] = true
		}
		for _, r := range l.revisions {
			keys[revisionKey(g, r.Number)] = true
		}
	}
	for _, r := range s.rollouts {
		keys[rolloutKey(r.number)] = true
	}
	for id, n := range s.nodes {
		if n.orderAt != 0 {
			keys[orderKey(id)] = true
		}
	}
	return keys
}

// applyLocked takes one stored record, or its deletion, into memory.
func (s *Service) applyLocked(c state.Change) error {
	_, name, _ := strings.Cut(strings.TrimPrefix(c.Key, keyAll), "/")
	g, id := binnacle.Group(name), binnacle.NodeID(name)
	switch kind := strings.TrimSuffix(c.Key, name); {
	case kind == keyCommon:
		return ifNewer(c, s.common.version, s.setCommonLocked)
	case kind == keyGroups:
		l := s.lineLocked(g)
		return ifNewer(c, l.version, func(r groupRecord, v int64) { l.group, l.version = r, v })
	case kind == keyDesired:
		l := s.lineLocked(g)
		return ifNewer(c, l.desiredAt, func(r desiredRecord, v int64) {
			l.desired, l.desiredAt = r, v
			s.wakeGroupLocked(g)
		})
	case kind == keySteps:
		l := s.lineLocked(g)
		return ifNewer(c, l.stepsAt, func(r stepsRecord, v int64) {
			l.setSteps(r, v)
			s.wakeGroupLocked(g)
		})
	case kind == keyRevisions:
		return s.applyRevisionLocked(name, c)
	case kind == keyRollouts:
		return s.applyRolloutLocked(name, c)
	case (kind == keyOrders || kind == keyLedgers) && c.Deleted:
		s.forgetLocked(id)
	case kind == keyOrders:
		n := s.nodeLocked(id)
		return ifNewer(c, n.orderAt, func(r orderRecord, v int64) {
			n.order, n.orderAt, n.group = r, v, cmp.Or(r.Group, n.group)
			s.wakeLocked(n)
		})
	case kind == keyLedgers:
		if n := s.nodeLocked(id); !n.heard { // else memory has the report itself
			return ifNewer(c, 0, func(r ledgerRecord, _ int64) { n.ledger, n.group = r, cmp.Or(n.group, r.Group) })
		}
	}
	return nil
}

func (s *Service) applyRevisionLocked(name string, c state.Change) error {
	g, digits, _ := strings.Cut(name, "/")
	number, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return fmt.Errorf("read %s: %w", c.Key, err)
	}
	l := s.lineLocked(binnacle.Group(g))
	i, known := slices.BinarySearchFunc(l.revisions, number, func(r *revisionData, n uint64) int { return cmp.Compare(uint64(r.Number), n) })
	return ifNewer(c, 0, func(r revisionRecord, v int64) {
		if known {
			l.revisions = slices.Delete(l.revisions, i, i+1)
		}
		if !c.Deleted {
			l.revisions = slices.Insert(l.revisions, i, &revisionData{r, v})
		}
	})
}

func (s *Service) applyRolloutLocked(name string, c state.Change) error {
	number, err := strconv.ParseUint(name, 10, 64)
	if err != nil {
		return fmt.Errorf("read %s: %w", c.Key, err)
	}
	i, known := slices.BinarySearchFunc(s.rollouts, number, func(r *rollout, n uint64) int { return cmp.Compare(r.number, n) })
	switch {
	case c.Deleted && known:
		s.rollouts = slices.Delete(s.rollouts, i, i+1)
	case known:
		r := s.rollouts[i]
		return ifNewer(c, r.version, func(rec rolloutRecord, v int64) {
			r.rec, r.version, r.unstored, r.gone, s.unobserved = rec, v, false, nil, true
		})
	case !c.Deleted:
		return ifNewer(c, 0, func(rec rolloutRecord, v int64) {
			s.rollouts, s.unobserved = slices.Insert(s.rollouts, i, &rollout{number: number, rec: rec, version: v}), true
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

// observeMissed gives the rollouts the reports that came while another manager led,
// or none did.
func (s *Service) observeMissed(ctx context.Context) {
	var refusals []api.Event
	s.mu.Lock()
	if s.unobserved {
		s.unobserved = false
		for id, n := range s.nodes {
			if !n.heard {
				continue
			}
			if refused := s.observeLocked(id, n); refused != "" {
				refusals = append(refusals, refusalEvent(n.group, id, refused))
			}
		}
	}
	s.mu.Unlock()
	for _, e := range refusals {
		s.recordEvent(ctx, e)
	}
}
