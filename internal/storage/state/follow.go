package state

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// followRetry is the pause after a Follower failed to apply changes.
const followRetry = time.Second

// Follower keeps a copy in memory up to date with the keys below a prefix. It
// differs from a Watch in two ways: it repairs the copy after a failure, and Sync
// waits for it.
type Follower struct {
	store *Store
	sub   *subscriber
}

// Follow begins to collect the changes below prefix. Call it before the first read
// of the keys, so that no change falls between the two.
func (s *Store) Follow(prefix string) *Follower {
	f := &Follower{s, s.hub.subscribe(context.Background(), prefix)}
	f.update(func() { f.sub.awaited = true })
	return f
}

// Run gives each batch of changes to apply, until ctx ends or the Store closes.
// After an error, apply gets a Resync until it succeeds.
func (f *Follower) Run(ctx context.Context, apply func(context.Context, []Change) error) {
	defer f.update(func() { f.sub.awaited = false })
	for {
		select {
		case <-ctx.Done():
			return
		case batch, ok := <-f.sub.ch:
			if !ok || !f.applyWithRetries(ctx, apply, batch) {
				return
			}
		}
		f.update(func() {
			f.sub.applied++
			if len(f.sub.ch) == 0 {
				f.sub.applied = f.sub.sent // a Resync stands for the batches that it replaced
			}
		})
	}
}

// applyWithRetries applies a batch and reports whether that succeeded before ctx ended.
func (f *Follower) applyWithRetries(ctx context.Context, apply func(context.Context, []Change) error, batch []Change) bool {
	err := apply(ctx, batch)
	if err != nil && ctx.Err() == nil {
		f.store.log.Warn("could not apply a change of the control state; reloading it", "prefix", f.sub.prefix, "err", err)
	}
	for ; err != nil; err = apply(ctx, []Change{{Resync: true}}) {
		if sleep.For(ctx, followRetry) != nil {
			return false
		}
	}
	return true
}

// update changes the subscriber and wakes Sync.
func (f *Follower) update(change func()) {
	h := f.store.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
	h.movedLocked()
}

// Sync returns when every Follower has applied all that any manager committed
// before the call. It needs a quorum.
func (s *Store) Sync(ctx context.Context) (err error) {
	var head int64
	if r, ok := s.eng.(Replicated); ok {
		if head, err = r.Head(ctx); err != nil {
			return fmt.Errorf("catch up with the control state: %w", err)
		}
	}
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.waitLocked(ctx, func() bool { return h.version >= head }); err != nil {
		return err
	}
	for _, sub := range slices.Collect(maps.Keys(h.subs)) {
		sent := sub.sent
		if err := h.waitLocked(ctx, func() bool { return !sub.awaited || sub.applied >= sent }); err != nil {
			return err
		}
	}
	return nil
}

// waitLocked releases the lock until done holds.
func (h *hub) waitLocked(ctx context.Context, done func() bool) error {
	for !done() {
		if h.closed {
			return ErrClosed
		}
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("catch up with the control state: %w", err)
		}
		if h.moved == nil {
			h.moved = make(chan struct{})
		}
		moved := h.moved
		h.mu.Unlock()
		select {
		case <-moved:
		case <-ctx.Done():
		}
		h.mu.Lock()
	}
	return nil
}

func (h *hub) movedLocked() {
	if h.moved != nil {
		close(h.moved)
		h.moved = nil
	}
}
