package state

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// The managers of a group choose their leader by compare-and-swap on two reserved
// keys, which no snapshot carries. The version of leaderKey is the term. Every write
// of the leader demands that version, so a deposed leader writes nothing, whatever
// its clock says. The leader rewrites renewalKey to show that it lives.
const (
	leaderKey  = "~leader/id"
	renewalKey = "~leader/renewal"
)

// LeadFor is how long a leader may act after it last renewed its lead. The others
// wait at least as long before they take over.
const LeadFor = 3 * time.Second

// Lead identifies the leader. Every renewal changes its value.
type Lead struct {
	// ID is the leader, or the successor that it named. It is empty if there is
	// neither.
	ID            string
	term, renewal int64
}

// fence is a Store's permission to write. A follower has the zero value.
type fence struct {
	term  int64
	until time.Time
}

// Fence makes this manager a follower: writes answer ErrNotLeader until TakeLead.
func (s *Store) Fence() { s.fence.Store(&fence{}) }

// Unfenced returns a view of the Store through which a follower may write, too. It
// is for keys that one manager owns, and for writes that guard themselves by a
// condition.
func (s *Store) Unfenced() *Store {
	return &Store{log: s.log, eng: s.eng, hub: s.hub, epoch: s.epoch, m: s.m, closed: s.closed}
}

// Leads reports whether this manager is to do the work that needs a single actor.
// A manager without a group always leads.
func (s *Store) Leads() bool {
	f := s.fence.Load()
	return f == nil || time.Now().Before(f.until)
}

// ReadLead returns the current leader.
func (s *Store) ReadLead(ctx context.Context) (l Lead, err error) {
	err = s.eng.Scan(ctx, leaderKey, renewalKey+"\x00", func(kv KV) error {
		if kv.Key == leaderKey {
			l.ID, l.term = string(kv.Value), kv.Version
		} else {
			l.renewal = kv.Version
		}
		return nil
	})
	return l, err
}

// Holds reports whether l is a term that this Store has won.
func (s *Store) Holds(l Lead) bool {
	f := s.fence.Load()
	return f != nil && f.term != 0 && f.term == l.term
}

// TakeLead makes manager id the leader if the lead still equals was, and returns
// ErrConflict otherwise. Writes are allowed only once all Followers have applied the
// previous leader's writes. TakeLead, RenewLead and Resign must not overlap.
func (s *Store) TakeLead(ctx context.Context, id string, was Lead) error {
	if err := s.Sync(ctx); err != nil { // a manager that cannot catch up must not block the others
		return fmt.Errorf("acquire leadership: %w", err)
	}
	began := time.Now()
	term, err := s.eng.Commit(ctx, []Cond{{leaderKey, was.term}, {renewalKey, was.renewal}}, []Op{OpPut(leaderKey, []byte(id))})
	if err == nil {
		err = s.Sync(ctx)
	}
	if err != nil {
		return fmt.Errorf("acquire leadership: %w", err)
	}
	s.fence.Store(&fence{term, began.Add(LeadFor)})
	return nil
}

// RenewLead keeps the lead for another LeadFor, or answers ErrNotLeader.
func (s *Store) RenewLead(ctx context.Context) error {
	began, f := time.Now(), s.fence.Load()
	if f == nil {
		return nil
	}
	if _, err := s.commitFenced(ctx, nil, []Op{OpPut(renewalKey, nil)}); err != nil {
		return fmt.Errorf("renew leadership: %w", err)
	}
	s.fence.CompareAndSwap(f, &fence{f.term, began.Add(LeadFor)})
	return nil
}

// Resign ends this manager's term and names its successor, who need not wait for
// LeadFor. An empty successor leaves the choice to the others.
func (s *Store) Resign(ctx context.Context, successor string) error {
	f := s.fence.Swap(&fence{})
	if f == nil || f.term == 0 {
		return ErrNotLeader
	}
	if _, err := s.eng.Commit(ctx, []Cond{{leaderKey, f.term}}, []Op{OpPut(leaderKey, []byte(successor))}); err != nil {
		return fmt.Errorf("release leadership: %w", err)
	}
	return nil
}

// commitFenced commits under the condition that this manager's term lasts.
func (s *Store) commitFenced(ctx context.Context, conds []Cond, ops []Op) (int64, error) {
	f := s.fence.Load()
	switch {
	case f == nil:
		return s.eng.Commit(ctx, conds, ops)
	case f.term == 0:
		return 0, ErrNotLeader
	}
	v, err := s.eng.Commit(ctx, append(slices.Clip(conds), Cond{leaderKey, f.term}), ops)
	if errors.Is(err, ErrConflict) {
		if l, readErr := s.ReadLead(ctx); readErr == nil && l.term != f.term {
			s.fence.CompareAndSwap(f, &fence{})
			return 0, ErrNotLeader
		}
	}
	return v, err
}
