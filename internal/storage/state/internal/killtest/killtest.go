// Package killtest simulates the death of a process at a chosen write to its control
// state. It wraps only the stores from state.OpenMemory, which no program opens.
//
// It is generic over the types of package state because that package imports it, to
// keep the released Store.KillAfter working.
package killtest

import (
	"context"
	"sync"
	"sync/atomic"
)

// Backend is state.Engine.
type Backend[KV, Cond, Op any] interface {
	Get(ctx context.Context, key string) (KV, error)
	Scan(ctx context.Context, from, end string, fn func(KV) error) error
	Commit(ctx context.Context, conds []Cond, ops []Op) (int64, error)
	Close() error
}

// Engine wraps a Backend, and fails every read and write with Err once it is dead.
// It is safe for concurrent use.
type Engine[KV, Cond, Op any] struct {
	Backend[KV, Cond, Op]
	Err error

	dead atomic.Bool

	commits    sync.Mutex // serializes commits and guards what follows
	writesLeft int        // including the fatal one; 0 means no kill is planned
	keepLast   bool       // the fatal write is stored, and only its answer is lost
}

// KillAfter revives e and plans its death at the n-th write from now. If kept is
// true, that write is stored.
func (e *Engine[KV, Cond, Op]) KillAfter(n int, kept bool) {
	e.commits.Lock()
	defer e.commits.Unlock()
	e.writesLeft, e.keepLast = n, kept
	e.dead.Store(false)
}

// Kill kills e as soon as any commit in progress has ended.
func (e *Engine[KV, Cond, Op]) Kill() {
	e.commits.Lock()
	defer e.commits.Unlock()
	e.dead.Store(true)
}

// Get implements Backend.
func (e *Engine[KV, Cond, Op]) Get(ctx context.Context, key string) (kv KV, err error) {
	if e.dead.Load() {
		return kv, e.Err
	}
	return e.Backend.Get(ctx, key)
}

// Scan implements Backend.
func (e *Engine[KV, Cond, Op]) Scan(ctx context.Context, from, end string, fn func(KV) error) error {
	if e.dead.Load() {
		return e.Err
	}
	return e.Backend.Scan(ctx, from, end, fn)
}

// Commit implements Backend. Only successful writes count toward the kill.
func (e *Engine[KV, Cond, Op]) Commit(ctx context.Context, conds []Cond, ops []Op) (int64, error) {
	e.commits.Lock()
	defer e.commits.Unlock()
	if e.writesLeft == 1 && !e.keepLast {
		e.dead.Store(true)
	}
	if e.dead.Load() {
		return 0, e.Err
	}
	version, err := e.Backend.Commit(ctx, conds, ops)
	if err != nil || e.writesLeft == 0 {
		return version, err
	}
	if e.writesLeft--; e.writesLeft == 0 {
		e.dead.Store(true)
		return 0, e.Err
	}
	return version, nil
}
