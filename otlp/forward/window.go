package forward

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
)

const (
	// maxInFlight bounds the requests that one queue has under way.
	maxInFlight = 8
	// windowRequests is the size of a full window, in full requests. With twice those in flight, the next ones
	// are ready when a response comes. It bounds the memory, and what is sent again after a crash.
	windowRequests = 2 * maxInFlight
	// maxWindowSpan bounds how far one series gets ahead of another. Without a window for samples that are
	// out of order, Prometheus refuses those that are an hour older than its newest.
	maxWindowSpan = 5 * time.Minute
)

// A window holds the oldest records of a queue, and decides which of their items may be sent at the same time.
// It does no I/O, and is not safe for concurrent use.
type window struct {
	signal  signal
	entries []*entry        // in the order of the queue
	busy    map[uint64]bool // the partitions that have a request in flight
}

// An entry is a record in a window.
type entry struct {
	next   diskqueue.Position // behind the record
	queued time.Time
	size   float64 // in full requests

	// What waits to be sent is either the record as it is stored, or its parts.
	stored   *record
	parts    []part
	inFlight int // requests or parts
}

func (e *entry) isDelivered() bool { return e.stored == nil && len(e.parts) == 0 && e.inFlight == 0 }

// A request is what a window gives out to be sent.
type request struct {
	stored  *record
	parts   []record
	keys    []uint64
	entries []*entry // of stored, or of each part
	size    batchSize
}

// compressed returns the body to send.
func (r *request) compressed() record {
	if r.stored != nil {
		return *r.stored
	}
	return packAll(r.parts)
}

// end returns the position behind the newest record that the request has items of.
func (r *request) end() diskqueue.Position {
	return slices.MaxFunc(r.entries, func(a, b *entry) int { return a.next.Compare(b.next) }).next
}

// accepts reports whether the window has room for a record that was queued at a certain time.
func (w *window) accepts(queued time.Time) bool {
	if len(w.entries) == 0 {
		return true
	}
	var size float64
	for _, e := range w.entries {
		size += e.size
	}
	return size < windowRequests && queued.Sub(w.entries[0].queued).Abs() <= maxWindowSpan
}

// add appends the next record of the queue. Spans have no order to keep, so their records are sent as they are stored.
func (w *window) add(r queuedRecord) {
	e := &entry{next: r.next, queued: r.queued}
	w.entries = append(w.entries, e)
	if w.signal != tracesSignal {
		body := unpack(r.body)
		e.parts = partition(w.signal, body)
		e.size = max(float64(len(body))/maxBatchBytes, float64(r.items)/maxBatchItems)
	}
	if len(e.parts) == 0 {
		e.stored = &r.record
		e.size = 1
	}
}

// take returns the next request, or nil if all that waits is behind a request in flight.
//
// A request takes all that fits of one partition before it takes another. So it blocks few partitions, and leaves
// the others to further requests.
func (w *window) take() *request {
	r := new(request)
	for i, e := range w.entries {
		if e.stored != nil && len(r.entries) == 0 {
			r.stored = e.stored
			r.entries = []*entry{e}
			e.stored = nil
			e.inFlight++
			return r
		}
		for {
			free := slices.IndexFunc(e.parts, func(p part) bool { return !w.busy[p.key] })
			if free < 0 {
				break
			}
			if !w.takePartition(r, e.parts[free].key, w.entries[i:]) {
				return r
			}
		}
	}
	if len(r.entries) == 0 {
		return nil
	}
	return r
}

// takePartition moves the parts with a key from entries to r, in order. It reports whether all had room.
func (w *window) takePartition(r *request, key uint64, entries []*entry) bool {
	for _, e := range entries {
		for {
			i := slices.IndexFunc(e.parts, func(p part) bool { return p.key == key })
			if i < 0 {
				break
			}
			if !r.size.grow(e.parts[i].record) {
				return false
			}
			r.parts = append(r.parts, e.parts[i].record)
			r.keys = append(r.keys, key)
			r.entries = append(r.entries, e)
			w.busy[key] = true
			e.parts = slices.Delete(e.parts, i, i+1)
			e.inFlight++
		}
	}
	return true
}

// finish notes that a request will not be sent again.
func (w *window) finish(r *request) {
	for _, key := range r.keys {
		delete(w.busy, key)
	}
	for _, e := range r.entries {
		e.inFlight--
	}
}

// advance removes the oldest entries while they are delivered, or while isDropped says that the full queue has
// given them up. It returns the position behind the last one, if it has removed any.
func (w *window) advance(isDropped func(next diskqueue.Position) bool) (next diskqueue.Position, ok bool) {
	n := 0
	for _, e := range w.entries {
		if !e.isDelivered() && !isDropped(e.next) {
			break
		}
		next = e.next
		n++
	}
	w.entries = slices.Delete(w.entries, 0, n)
	return next, n > 0
}
