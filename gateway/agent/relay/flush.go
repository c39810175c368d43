package relay

import (
	"context"
	"errors"
	"fmt"
)

// flushAttempts is how many sends of a Flush may fail. Each failure may lead to another manager.
const flushAttempts = 3

// Flush is called after Run. It sends the spool and what is in memory at full speed, because the
// disk may go with the node. What it cannot send before ctx ends stays in the spool, and is
// logged. The error describes any loss.
func (r *Relay) Flush(ctx context.Context) error {
	defer r.spool.close()
	if _, backlog := r.spool.oldest(); backlog && r.Node() != "" {
		_ = r.spoolQueue() // in case the process is killed meanwhile; the rest is sent from memory
	}
	var sendErr error
	for range flushAttempts {
		if sendErr = r.sendAll(ctx); sendErr == nil || errors.Is(sendErr, errNotMember) {
			return sendErr
		}
	}
	err := r.spoolQueue()
	if old, left := r.spool.oldest(); left {
		n, size := r.spool.size()
		r.Log.Warn("unsent telemetry and usage stay in the spool; they are lost unless the node starts again with this folder",
			"exports", n, "bytes", size, "since", old.received, "dir", r.Dir, "err", sendErr)
	}
	if err != nil {
		n, _ := r.queue.size()
		return fmt.Errorf("%d exports: %w", n, errors.Join(sendErr, err))
	}
	return nil
}

// spoolQueue moves the exports in memory to the spool.
func (r *Relay) spoolQueue() error {
	for e, id, ok, _ := r.queue.oldest(); ok; e, id, ok, _ = r.queue.oldest() {
		if err := r.spool.put(e, r.Node()); err != nil {
			return err
		}
		r.queue.done(id)
	}
	return nil
}

// sendAll sends the pending exports, the oldest first, until one fails.
func (r *Relay) sendAll(ctx context.Context) error {
	for old, ok := r.spool.oldest(); ok && r.Node() != ""; old, ok = r.spool.oldest() {
		if old.node != r.Node() { // as in Run
			r.refused.Inc()
		} else if err := r.sendOnce(ctx, old.export); err != nil {
			return err
		}
		r.spool.done(old)
	}
	for e, id, ok, _ := r.queue.oldest(); ok; e, id, ok, _ = r.queue.oldest() {
		if err := r.sendOnce(ctx, e); err != nil {
			return err
		}
		r.queue.done(id)
	}
	return nil
}

// sendOnce returns nil if e was delivered or permanently refused.
func (r *Relay) sendOnce(ctx context.Context, e export) error {
	_, err := r.send(ctx, e)
	if _, refused := errors.AsType[*permanentError](err); refused {
		r.refused.Inc()
		return nil
	} else if err == nil {
		r.sent.Inc()
	}
	return err
}
