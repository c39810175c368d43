package forward

import (
	"context"
	"sync"
)

// These are sizes of a buffer, in bytes.
const (
	// waitAbove is where senders begin to wait, before their requests are decoded.
	waitAbove = 16 << 20
	// refuseAbove is where a decoded request is refused.
	refuseAbove = 40 << 20
	// dropAbove is where a request is lost whose sender cannot be refused. One that has passed refuseAbove is
	// kept, because it will be acknowledged. The receiver bounds those that are in progress.
	dropAbove = 64 << 20
)

// A buffer holds the uncompressed requests that have not been written to a queue. It is safe for concurrent use, but
// only one goroutine may take requests out of it.
type buffer struct {
	// filled holds an element while there is more than fits into one batch.
	filled chan struct{}

	mu      sync.Mutex // guards what follows
	records []record
	bytes   int
	removed uint64        // counts records
	hasRoom chan struct{} // is closed and replaced when bytes fall to waitAbove
}

func newBuffer() *buffer {
	return &buffer{filled: make(chan struct{}, 1), hasRoom: make(chan struct{})}
}

// add reports false if the buffer would exceed a limit.
func (b *buffer) add(r record, limit int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes+len(r.body) > limit {
		return false
	}
	b.records = append(b.records, r)
	b.bytes += len(r.body)
	if b.bytes >= maxBatchBytes {
		notify(b.filled)
	}
	return true
}

// firstBatch returns the oldest records, as many as fit into one request. They stay until they are removed.
func (b *buffer) firstBatch() []record {
	b.mu.Lock()
	defer b.mu.Unlock()
	return firstBatch(b.records)
}

// remove removes the n oldest records.
func (b *buffer) remove(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasFull := b.bytes > waitAbove
	for _, r := range b.records[:n] {
		b.bytes -= len(r.body)
	}
	clear(b.records[:n])
	b.records = b.records[n:]
	b.removed += uint64(n)

	if wasFull && b.bytes <= waitAbove {
		close(b.hasRoom)
		b.hasRoom = make(chan struct{})
	}
	select {
	case <-b.filled:
	default:
	}
	if b.bytes >= maxBatchBytes {
		notify(b.filled)
	}
}

// start returns the number of the oldest record, and end that of the next one to be added.
func (b *buffer) start() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.removed
}

func (b *buffer) end() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.removed + uint64(len(b.records))
}

func (b *buffer) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes
}

// awaitRoom reports whether the buffer has had room before ctx ended.
func (b *buffer) awaitRoom(ctx context.Context) bool {
	for {
		b.mu.Lock()
		isFull := b.bytes > waitAbove
		hasRoom := b.hasRoom
		b.mu.Unlock()
		if !isFull {
			return true
		}
		select {
		case <-hasRoom:
		case <-ctx.Done():
			return false
		}
	}
}
