package replication

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// caughtUpWithin is how near the present all logs must be read for catching up to end.
	caughtUpWithin = 2 * time.Second
	// catchUpPatience is how long catching up tries a peer before it goes on without it.
	catchUpPatience = 2 * time.Second
)

// catchUp replays all logs from where the stores end, merged by time
// and with the activity's clock set to that time. It then comes out as if
// the manager had not been away. It returns early, still catching up, if ctx ends.
func (r *Replicator) catchUp(ctx context.Context) {
	began := time.Now()
	replay := r.stores.Activity.Replay(ctx)
	defer replay.End()
	own := r.newReader(r.o.Group.Self(), r.cursor(r.self).Stored)
	readers := append(r.answeringPeers(ctx), own)
	frames := 0
	for len(readers) > 0 && ctx.Err() == nil {
		rd := slices.MinFunc(readers, func(a, b *reader) int { return a.nextTime().Compare(b.nextTime()) })
		at := rd.nextTime()
		if len(rd.page.frames) > 0 {
			now := replay.Advance(at)
			r.mu.Lock()
			r.replayed = now
			r.mu.Unlock()
			rd.applyFrame(ctx)
			frames++
		} else if time.Since(at) < caughtUpWithin {
			break
		} else if !rd.fetchPatiently(ctx) {
			readers = slices.DeleteFunc(readers, func(o *reader) bool { return o == rd })
		}
	}

	// Writers wait while the rest of the own log is applied. Then they go to the stores.
	r.handover.Lock()
	defer r.handover.Unlock()
	for ctx.Err() == nil {
		if !own.fetchPatiently(ctx) {
			if ctx.Err() == nil {
				r.addHole(r.cursor(r.self).Through.Add(-frameInterval), time.Now(), own.peer, errors.New("its own log cannot be read"), Metrics, Traces)
			}
			break
		}
		if len(own.page.frames) == 0 {
			break
		}
		replay.Advance(own.nextTime())
		own.applyPage(ctx)
	}
	if ctx.Err() != nil {
		return
	}
	replay.Advance(time.Now())
	r.catchingUp.Store(false)
	r.log.Info("caught up with the telemetry of the group", "frames", frames, "took", time.Since(began).Round(time.Millisecond))
}

// answeringPeers returns a reader, with its first page, for each peer that answers.
func (r *Replicator) answeringPeers(ctx context.Context) []*reader {
	peers := r.o.Group.Peers()
	readers := make([]*reader, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() {
			if rd := r.newReader(p, r.cursor(p.ID).Stored); rd.fetchPatiently(ctx) {
				readers[i] = rd
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(readers, func(rd *reader) bool { return rd == nil })
}

// nextTime returns the earliest time that the reader's next frame can have.
func (rd *reader) nextTime() time.Time {
	switch {
	case len(rd.page.frames) > 0:
		return rd.page.localTime(rd.page.frames[0])
	case rd.page.last:
		return rd.page.received
	}
	return time.Time{}
}

// fetchPatiently reports whether it got a page.
func (rd *reader) fetchPatiently(ctx context.Context) bool {
	for began := time.Now(); ; {
		err := rd.fetch(ctx, false)
		if err == nil {
			return true
		}
		if time.Since(began) > catchUpPatience {
			rd.r.log.Warn("continuing to catch up without the log of one manager", "peer", rd.peer.Name, "err", err)
			return false
		}
		if sleep.For(ctx, retryPause) != nil {
			return false
		}
	}
}
