package state

import (
	"context"

	"github.com/binnacle-project/binnacle/internal/storage/state/internal/killtest"
)

// This file holds the entry points for tests of other packages. No program calls them.

type killable = killtest.Engine[KV, Cond, Op]

// OpenMemory returns a Store that keeps everything in memory and loses it on Close.
// It behaves like one on disk, but has no goroutines, files or latency, so it works
// under virtual time.
func OpenMemory(ctx context.Context, o Options) (*Store, error) {
	return OpenOn(ctx, o, func(f Feed) (Engine, error) {
		return &killable{Backend: newMemory(f), Err: ErrClosed}, nil
	})
}

// KillAfter makes a store from OpenMemory act as if its process were killed at
// its n-th write from now, where n is at least 1. From then on every call returns
// ErrClosed. If kept is true, that write is stored and only its answer is lost.
func (s *Store) KillAfter(n int, kept bool) {
	// Naming killable here would link package killtest into every program.
	s.eng.(interface{ KillAfter(int, bool) }).KillAfter(n, kept)
}

// OpenMemoryAgain kills a store from OpenMemory, if it is still alive, and
// returns a new Store with its contents.
func OpenMemoryAgain(ctx context.Context, o Options, killed *Store) (*Store, error) {
	old := killed.eng.(*killable)
	old.Kill()
	return OpenOn(ctx, o, func(f Feed) (Engine, error) {
		return &killable{Backend: old.Backend.(*memory).clone(f), Err: ErrClosed}, nil
	})
}
