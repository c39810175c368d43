// Package inflight lets a request stop waiting for a message that a client library is
// still sending, and bounds the messages that are under way. The libraries of message
// brokers block without regard to a context while the broker does not read.
package inflight

import (
	"context"

	"golang.org/x/sync/semaphore"
)

// maxBytes bounds the bodies under one Limit. A larger message is sent alone.
const maxBytes = 64 << 20

// Limit bounds the number and the size of the messages that are being sent.
type Limit struct {
	bytes     *semaphore.Weighted
	minWeight int
}

// NewLimit returns a limit of n messages.
func NewLimit(n int) *Limit {
	return &Limit{bytes: semaphore.NewWeighted(maxBytes), minWeight: maxBytes / n}
}

// Do calls send when there is room for a message of size bytes, and returns its error.
// If ctx ends first, Do returns at once; a send that has begun keeps its room until it ends.
func (l *Limit) Do(ctx context.Context, size int, send func() error) error {
	weight := int64(min(max(size, l.minWeight), maxBytes))
	if err := l.bytes.Acquire(ctx, weight); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		defer l.bytes.Release(weight)
		done <- send()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
