// Package membudget divides the memory for work in progress among exports and queries.
//
// A request grows its Share before it allocates. One that does not fit waits, in the order of its Class. It does
// not wait for shares that can be ended without a loss, because their owners repeat them: see Share.yieldsTo.
package membudget

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Class is the priority of a share. The lowest comes first.
type Class int

// The classes, by priority.
const (
	Counts Class = iota
	Spans        // and log records
	Views
)

// An Owner is the sender or the viewer for whom a share is held.
type Owner struct {
	Addr netip.Addr
	Name string
}

// small is the size up to which a share passes the queue. Most exports stay below it.
const small = 2 << 20

// maxExports bounds what exports hold of a large budget. More of them at once would only wait for the processor.
const maxExports = 384 << 20

// ErrBusy is the cause of all refusals. The request may be repeated.
var ErrBusy = errors.New("the manager's memory is taken by other requests: try again")

// A Budget is an amount of memory. It is safe for concurrent use.
type Budget struct {
	size int64
	// used and exports, which is the part of it without views, change only under mu.
	used, exports atomic.Int64

	mu      sync.Mutex // guards what follows, and all shares
	holders map[*Share]struct{}
	large   map[Owner]int // the number of shares above small
	queue   []*waiter
	peak    peak
}

// New returns a budget of size bytes.
func New(size int64) *Budget {
	return &Budget{size: size, holders: map[*Share]struct{}{}, large: map[Owner]int{}}
}

// Used returns the bytes that all shares hold.
func (b *Budget) Used() int64 { return b.used.Load() }

// Exports returns the bytes that exports hold, and the most that they can.
func (b *Budget) Exports() (used, size int64) { return b.exports.Load(), b.sizeFor(Counts) }

// IsHalfFull reports whether an export might soon have to wait.
func (b *Budget) IsHalfFull() bool {
	used, size := b.Exports()
	return used > size/2 || b.Used() > b.size/2
}

func (b *Budget) sizeFor(c Class) int64 {
	if c == Views {
		return b.size
	}
	return min(b.size, maxExports)
}

// Most returns what one share of a class can hold. It is below the ceiling, so that the largest request need
// not wait for a moment without small ones.
func (b *Budget) Most(c Class) int64 { return ceiling(b.sizeFor(c), c, false) - b.sizeFor(c)/8 }

// ceiling returns how much of some size a share may fill. The rest is kept for those that come first.
func ceiling(size int64, c Class, isSmall bool) int64 {
	switch {
	case c == Views:
		return size - size/4
	case !isSmall:
		return size - size/8
	case c == Spans:
		return size - size/16
	}
	return size
}

// A waiter asks for its share to hold some bytes.
type waiter struct {
	share  *Share
	bytes  int64
	began  time.Time
	answer chan error // has room for the answer
}

func (w *waiter) answerLocked(err error) {
	w.share.waits--
	w.share.since = w.share.since.Add(time.Since(w.began)) // That time is not the client's.
	w.answer <- err
}

func (w *waiter) isSmall() bool { return w.bytes <= small }

// A shortage is the bytes that must be released before a waiter fits: by any share, and by exports.
type shortage struct{ all, exports int64 }

func (s shortage) isMet() bool { return s.all <= 0 && s.exports <= 0 }

// without returns what is left of it once a share is released.
func (s shortage) without(released *Share) shortage {
	s.all -= released.held
	if released.class != Views {
		s.exports -= released.held
	}
	return s
}

func (b *Budget) lack(w *waiter) (s shortage) {
	class, more := w.share.class, w.bytes-w.share.held
	if more <= 0 {
		return s
	}
	s.all = b.Used() + more - ceiling(b.size, class, w.isSmall())
	if class != Views {
		s.exports = b.exports.Load() + more - ceiling(b.sizeFor(class), class, w.isSmall())
	}
	return s
}

// compareWaiters orders the queue. Nothing in that order changes while a request waits, so the first one gets to its end.
func compareWaiters(a, b *waiter) int {
	return cmp.Or(
		cmp.Compare(a.share.class, b.share.class),
		cmp.Compare(min(a.bytes, small+1), min(b.bytes, small+1)),
		cmp.Compare(a.share.rank, b.share.rank),
		a.share.born.Compare(b.share.born),
	)
}

// serveLocked gives memory to those that wait, and makes room for the first one that does not fit.
func (b *Budget) serveLocked() {
	var blocked *waiter
	b.queue = slices.DeleteFunc(b.queue, func(w *waiter) bool {
		if w.share.err != nil {
			w.answerLocked(w.share.err)
			return true
		}
		mayPass := blocked == nil || w.isSmall()
		if mayPass && b.lack(w).isMet() {
			w.share.setLocked(max(w.bytes, w.share.held))
			w.answerLocked(nil)
			return true
		}
		blocked = cmp.Or(blocked, w)
		return false
	})
	if blocked != nil && b.makeRoomLocked(blocked) {
		b.serveLocked()
	}
}

// await waits for the answer to w. Shares become overdue meanwhile, so it looks at the queue from time to time.
func (b *Budget) await(ctx context.Context, w *waiter) error {
	look := time.NewTicker(patience / 2)
	defer look.Stop()
	for {
		select {
		case err := <-w.answer:
			return err
		case <-look.C:
			b.mu.Lock()
			b.serveLocked()
			b.mu.Unlock()
		case <-ctx.Done():
			b.leave(w, context.Cause(ctx))
			return <-w.answer
		}
	}
}

// leave takes w out of the queue, unless it has got its answer meanwhile.
func (b *Budget) leave(w *waiter, cause error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if at := slices.Index(b.queue, w); at >= 0 {
		b.queue = slices.Delete(b.queue, at, at+1)
		w.answerLocked(cause)
		b.serveLocked()
	}
}

// Largest returns the sender whose large shares hold the most, if they hold a quarter of what exports can.
func (b *Budget) Largest() (largest Owner, bytes int64, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	sums := map[Owner]int64{}
	for s := range b.holders {
		if s.class == Views || s.held <= small {
			continue
		}
		sums[s.owner] += s.held
		if sums[s.owner] > bytes {
			largest, bytes = s.owner, sums[s.owner]
		}
	}
	return largest, bytes, bytes >= b.sizeFor(Spans)/4
}
