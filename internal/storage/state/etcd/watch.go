package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// rewatchAfter keeps a watch that ends at once from spinning.
const rewatchAfter = 100 * time.Millisecond

// startWatch watches all keys and publishes their changes until ctx ends. No commit
// after its return is missed.
func (e *engine) startWatch(open, ctx context.Context) error {
	resp, err := e.read(open, state.Reserved)
	if err != nil {
		return fmt.Errorf("begin to watch: %w", err)
	}
	e.wg.Go(func() { e.watch(ctx, resp.Header.Revision) })
	return nil
}

// watch follows the commits after revision seen. If etcd has compacted them, it
// resumes at the current revision and makes all readers resync. It fixes that revision
// before they read, so no change is missed.
func (e *engine) watch(ctx context.Context, seen int64) {
	for !e.stopped() {
		e.feed.Publish([]state.Change{{KV: state.KV{Key: state.Reserved, Version: seen}}})
		var err error
		if seen, err = e.publish(ctx, seen); errors.Is(err, rpctypes.ErrCompacted) {
			if resp, err := e.read(ctx, state.Reserved); err == nil {
				e.log.Warn("the watch of the control state fell behind; resynchronizing")
				seen = resp.Header.Revision
				e.feed.Resync()
			}
		}
		if sleep.For(ctx, rewatchAfter) != nil {
			return
		}
	}
}

// publish feeds the commits after seen until the watch ends, and returns the last.
func (e *engine) publish(ctx context.Context, seen int64) (int64, error) {
	if e.server == nil {
		ctx = clientv3.WithRequireLeader(ctx) // leave a member that is cut off
	}
	for resp := range e.client.Watch(ctx, state.FirstKey, clientv3.WithRange("\x7f"), clientv3.WithRev(seen+1)) {
		if err := resp.Err(); err != nil {
			return seen, err
		}
		changes, size := make([]state.Change, len(resp.Events)), 0
		for i, ev := range resp.Events {
			seen, size = ev.Kv.ModRevision, size+len(ev.Kv.Key)+len(ev.Kv.Value)
			changes[i] = state.Change{
				KV:      state.KV{Key: string(ev.Kv.Key), Value: ev.Kv.Value, Version: seen},
				Deleted: ev.Type == clientv3.EventTypeDelete,
			}
		}
		if e.server != nil {
			if e.guard.isLow() { // a member must store what another has accepted
				_ = e.guard.makeRoom(size) // it has no way to refuse
			}
			e.allocateDatabase()
			e.flushIfLow()
		}
		e.feed.Publish(changes)
	}
	return seen, nil
}
