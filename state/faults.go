package state

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// This file lets tests of other packages kill a store from OpenMemory at a
// chosen write. A manager's store never runs this code.

// killable wraps the memory engine and fails every call once it is dead.
type killable struct {
	*memory
	dead atomic.Bool

	commits    sync.Mutex // serializes commits and guards what follows
	writesLeft int        // including the fatal one; 0 means no kill is planned
	keepLast   bool       // the fatal write is stored, and only its answer is lost
}

func (k *killable) Get(ctx context.Context, key string) (KV, error) {
	if k.dead.Load() {
		return KV{}, ErrClosed
	}
	return k.memory.Get(ctx, key)
}

func (k *killable) Scan(ctx context.Context, from, end string, fn func(KV) error) error {
	if k.dead.Load() {
		return ErrClosed
	}
	return k.memory.Scan(ctx, from, end, fn)
}

func (k *killable) Commit(ctx context.Context, conds []Cond, ops []Op) (int64, error) {
	k.commits.Lock()
	defer k.commits.Unlock()
	if k.writesLeft == 1 && !k.keepLast {
		k.dead.Store(true)
	}
	if k.dead.Load() {
		return 0, ErrClosed
	}
	version, err := k.memory.Commit(ctx, conds, ops)
	if err != nil || k.writesLeft == 0 {
		return version, err
	}
	if k.writesLeft--; k.writesLeft == 0 {
		k.dead.Store(true)
		return 0, ErrClosed
	}
	return version, nil
}

// KillAfter makes a store from OpenMemory act as if its process were killed at
// its n-th write from now, where n is at least 1. From then on every call returns
// ErrClosed. If kept is true, that write is stored and only its answer is lost.
// It is for tests, which restart the store with OpenMemoryAgain.
func (s *Store) KillAfter(n int, kept bool) {
	k := s.eng.(*killable)
	k.commits.Lock()
	defer k.commits.Unlock()
	k.writesLeft, k.keepLast = n, kept
	k.dead.Store(false)
}

// OpenMemoryAgain kills a store from OpenMemory, if it is still alive, and
// returns a new Store with its contents.
func OpenMemoryAgain(ctx context.Context, o Options, killed *Store) (*Store, error) {
	return OpenOn(ctx, o, func(f Feed) (Engine, error) {
		old := killed.eng.(*killable)
		old.commits.Lock()
		defer old.commits.Unlock()
		old.dead.Store(true)
		return &killable{memory: &memory{feed: f, rev: old.rev, kvs: slices.Clone(old.kvs)}}, nil
	})
}
