package replication

import (
	"context"
	"errors"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/peering"
)

const (
	// retryPause lies between attempts at a peer or a store. It does not grow: a manager
	// has few peers, and each pause adds to what a lost machine takes with it.
	retryPause = 250 * time.Millisecond
	// senderPause is what a sender waits after a refusal.
	senderPause = 5 * time.Second
	// statusInterval is how often a peer is asked what it lacks.
	statusInterval = time.Second
)

// follower keeps this manager up to date with one peer.
type follower struct {
	r    *Replicator
	peer peering.Peer
	stop context.CancelFunc

	status *status    // nil while the peer does not answer; guarded by Replicator.mu
	usage  comparison // likewise guarded
}

// follow applies the peer's log as it grows, from when live is closed.
func (f *follower) follow(ctx context.Context, live <-chan struct{}) {
	select {
	case <-live:
	case <-ctx.Done():
		return
	}
	f.resetLag()
	rd := f.r.newReader(f.peer, f.r.cursor(f.peer.ID).Stored)
	for failing := false; ; {
		err := rd.fetch(ctx, true)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && !failing && !errors.Is(err, errStarting):
			f.r.log.Warn("could not fetch the telemetry of another manager; will retry", "peer", f.peer.Name, "err", err)
		case err == nil && failing:
			f.r.log.Info("resumed fetching the telemetry of another manager", "peer", f.peer.Name)
		}
		if failing = err != nil; !failing {
			rd.applyPage(ctx)
			continue
		}
		if errors.Is(err, errStarting) || !f.r.o.Group.Reachable(f.peer.ID) {
			f.resetLag() // it receives nothing meanwhile
		}
		_ = sleep.For(ctx, retryPause)
	}
}

func (f *follower) resetLag() {
	f.r.updateCursor(f.peer.ID, func(c *cursor) { c.current = time.Now() })
}

// pollStatus learns which queries the peer can answer, and how far it has read the
// logs of third managers. That shows what is missing here when one of those is gone.
func (f *follower) pollStatus(ctx context.Context) {
	for {
		s, err := f.r.fetchStatus(ctx, f.peer)
		f.r.mu.Lock()
		f.status = s
		f.r.mu.Unlock()
		if err == nil {
			for id, theirs := range s.Read {
				f.r.updateCursor(id, func(c *cursor) {
					if theirs.Frame > c.Known.Frame {
						c.Known = theirs
					}
				})
			}
		}
		if sleep.For(ctx, statusInterval) != nil {
			return
		}
	}
}
