package statetest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Replica is one manager's Store on a state that several share, in memory. It works
// inside a synctest bubble.
type Replica struct {
	*state.Store
	engine *replica
}

// Replicas returns n Stores on one state. Each learns of a commit lag later.
func Replicas(t testing.TB, n int, lag time.Duration) []Replica {
	t.Helper()
	s := &shared{data: Memory(t), lag: lag}
	all := make([]Replica, n)
	for i := range all {
		e := &replica{shared: s, writes: -1}
		store, err := state.OpenOn(t.Context(), state.Options{}, func(f state.Feed) (state.Engine, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			e.feed, s.replicas = f, append(s.replicas, e)
			f.Publish([]state.Change{{KV: state.KV{Key: state.Reserved, Version: s.head}}})
			return e, nil
		})
		if err != nil {
			t.Fatalf("state.OpenOn: %v", err)
		}
		t.Cleanup(func() { _ = store.Close() })
		all[i] = Replica{store, e}
	}
	return all
}

// CutAfter cuts the replica off at its n-th write from now, or at once for 0. If kept
// is true, that write happens and only its answer is lost.
func (r Replica) CutAfter(n int, kept bool) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	r.engine.writes, r.engine.kept = n, kept
}

// Heal ends a cut. With compacted, the replica has to read again what it has missed.
func (r Replica) Heal(compacted bool) {
	e := r.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writes = -1
	if compacted {
		e.pending = []state.Change{{KV: state.KV{Key: state.Reserved, Version: e.head}}}
		e.feed.Resync()
	}
	e.deliverLocked()
}

// escape prefixes all keys in the shared data, so that reserved keys can be stored.
const escape = "/"

type shared struct {
	data *state.Store
	lag  time.Duration

	mu       sync.Mutex // guards what follows, and the fields of all replicas
	head     int64
	replicas []*replica
}

// replica is a state.Replicated.
type replica struct {
	*shared
	feed    state.Feed
	pending []state.Change
	writes  int // until it is cut off; negative for never
	kept    bool
}

func (r *replica) Get(ctx context.Context, key string) (state.KV, error) {
	kv, err := r.data.Get(ctx, escape+key)
	kv.Key = key
	return kv, err
}

func (r *replica) Scan(ctx context.Context, from, end string, fn func(state.KV) error) error {
	kvs, err := r.data.ListFrom(ctx, escape, escape+from)
	for _, kv := range kvs {
		if kv.Key = kv.Key[len(escape):]; kv.Key < end && err == nil {
			err = fn(kv)
		}
	}
	return err
}

func (r *replica) Commit(ctx context.Context, conds []state.Cond, ops []state.Op) (version int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.writes == 0 {
		return 0, state.ErrNoQuorum
	}
	if r.writes--; r.writes != 0 || r.kept {
		version, err = r.commitLocked(ctx, conds, ops)
	}
	if r.writes == 0 {
		return 0, state.ErrUnavailable
	}
	return version, err
}

func (s *shared) commitLocked(ctx context.Context, conds []state.Cond, ops []state.Op) (int64, error) {
	conds, escaped := slices.Clone(conds), make([]state.Op, len(ops))
	for i, c := range conds {
		conds[i] = state.IfVersion(escape+c.Key(), c.Version())
	}
	for i, op := range ops {
		escaped[i] = state.OpPut(escape+op.Key(), op.Value())
		if op.Deletes() {
			escaped[i] = state.OpDelete(escape + op.Key())
		}
	}
	version, err := s.data.TxnVersion(ctx, conds, escaped)
	if err != nil {
		return 0, err
	}
	s.head = version
	for _, r := range s.replicas {
		for _, op := range ops {
			r.pending = append(r.pending, state.Change{KV: state.KV{Key: op.Key(), Value: bytes.Clone(op.Value()), Version: version}, Deleted: op.Deletes()})
		}
		time.AfterFunc(s.lag, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			r.deliverLocked()
		})
	}
	return version, nil
}

func (r *replica) deliverLocked() {
	if r.writes != 0 {
		r.feed.Publish(r.pending)
		r.pending = nil
	}
}

// Head ends the lag: virtual time stands still for a caller that holds a lock.
func (r *replica) Head(context.Context) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.writes == 0 {
		return 0, state.ErrNoQuorum
	}
	r.deliverLocked()
	return r.head, nil
}

func (r *replica) HasQuorum() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writes != 0
}

func (r *replica) Close() error { return nil }

// Lead makes s the leader at once, whoever leads now.
func Lead(t testing.TB, s *state.Store, id string) {
	t.Helper()
	err := state.ErrConflict
	for errors.Is(err, state.ErrConflict) {
		var was state.Lead
		if was, err = s.ReadLead(t.Context()); err == nil {
			err = s.TakeLead(t.Context(), id, was)
		}
	}
	if err != nil {
		t.Errorf("%s takes the lead: %v", id, err)
	}
}
