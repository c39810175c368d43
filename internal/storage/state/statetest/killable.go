package statetest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Killable is state in memory whose process can die at a chosen write.
type Killable struct {
	*state.Store
	engine *killable
}

// NewKillable returns an empty Killable, which is closed with the test.
func NewKillable(t testing.TB) *Killable {
	t.Helper()
	return openKillable(t, newMemory)
}

// Reopen kills k if it is still alive, and returns a new one with its contents.
func (k *Killable) Reopen(t testing.TB) *Killable {
	t.Helper()
	k.engine.kill()
	return openKillable(t, k.engine.memory.clone)
}

func openKillable(t testing.TB, contents func(state.Feed) *memory) *Killable {
	t.Helper()
	engine := new(killable)
	store, err := state.OpenOn(context.Background(), state.Options{}, func(f state.Feed) (state.Engine, error) {
		engine.memory = contents(f)
		return engine, nil
	})
	if err != nil {
		t.Fatalf("open the state in memory: %v", err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return &Killable{store, engine}
}

// killable fails every read and write with state.ErrClosed once it is dead. It is safe for concurrent use.
type killable struct {
	*memory

	dead, isFull atomic.Bool

	commits    sync.Mutex // serializes commits and guards what follows
	writesLeft int        // including the fatal one; 0 means no kill is planned
	keepLast   bool       // the fatal write is stored, and only its answer is lost
}

// KillAfter revives k and plans its death at the n-th write from now, where n is at least 1. If kept is
// true, that write is stored, and only its answer is lost.
func (k *Killable) KillAfter(n int, kept bool) {
	e := k.engine
	e.commits.Lock()
	defer e.commits.Unlock()
	e.writesLeft, e.keepLast = n, kept
	e.dead.Store(false)
}

// kill kills e as soon as any commit in progress has ended.
func (e *killable) kill() {
	e.commits.Lock()
	defer e.commits.Unlock()
	e.dead.Store(true)
}

// Get implements state.Engine.
func (e *killable) Get(ctx context.Context, key string) (kv state.KV, err error) {
	if e.dead.Load() {
		return kv, state.ErrClosed
	}
	return e.memory.Get(ctx, key)
}

// Scan implements state.Engine.
func (e *killable) Scan(ctx context.Context, from, end string, fn func(state.KV) error) error {
	if e.dead.Load() {
		return state.ErrClosed
	}
	return e.memory.Scan(ctx, from, end, fn)
}

// Commit implements state.Engine. Only successful writes count toward the kill.
func (e *killable) Commit(ctx context.Context, conds []state.Cond, ops []state.Op) (int64, error) {
	e.commits.Lock()
	defer e.commits.Unlock()
	if e.writesLeft == 1 && !e.keepLast {
		e.dead.Store(true)
	}
	if e.dead.Load() {
		return 0, state.ErrClosed
	}
	if e.isFull.Load() && !state.IsUrgent(ctx) {
		return 0, state.ErrReadOnly
	}
	version, err := e.memory.Commit(ctx, conds, ops)
	if err != nil || e.writesLeft == 0 {
		return version, err
	}
	if e.writesLeft--; e.writesLeft == 0 {
		e.dead.Store(true)
		return 0, state.ErrClosed
	}
	return version, nil
}

// FillDisk has the store refuse all writes that are not urgent.
func (k *Killable) FillDisk() { k.engine.isFull.Store(true) }
