package forward

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// stopGrace is how long a stop waits for the records that are partly sent. The next start would repeat them.
const stopGrace = 2 * time.Second

// A queuedRecord is a record with its place in the queue.
type queuedRecord struct {
	record
	next   diskqueue.Position // behind the record
	queued time.Time
}

// A sender delivers the queue of a lane.
//
// While the engine keeps up, it gets the records as they are stored, one at a time. Only a backlog is worth
// unpacking them, to find out what can be sent in parallel.
type sender struct {
	*lane
	stopping <-chan struct{}

	position diskqueue.Position // behind the last record that was read
	peeked   *queuedRecord      // that record, until it is taken
}

// send delivers the queue until ctx ends.
func (l *lane) send(ctx context.Context) {
	inFlight, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	context.AfterFunc(ctx, func() {
		_ = sleep.For(inFlight, stopGrace) // It ends early when send returns.
		abort()
	})

	s := sender{lane: l, stopping: ctx.Done()}
	for !s.isStopping() {
		r := s.peek()
		switch {
		case r == nil:
			s.release(s.position) // The queue may end with damage.
			s.awaitWrite()
		case r.next.Compare(*s.backlogEnd.Load()) <= 0:
			s.sendBacklog(inFlight)
		default:
			s.peeked = nil
			s.status.sending(r.queued)
			if s.deliverAll(inFlight, r.record, r.next).isFinal {
				s.release(r.next)
			}
		}
	}
}

func (s *sender) isStopping() bool {
	select {
	case <-s.stopping:
		return true
	default:
		return false
	}
}

func (s *sender) awaitWrite() {
	if items, _ := s.queue.Size(); items == 0 {
		s.status.sending(time.Time{})
	}
	select {
	case <-s.written:
	case <-s.stopping:
	}
}

// peek returns the next record that was not taken, or nil if none can be read now. It reports damage and skips it.
func (s *sender) peek() *queuedRecord {
	for s.peeked == nil || s.dropped(s.peeked.next) {
		s.peeked = nil
		data, next, err := s.queue.Read(s.position)
		s.position = next
		damaged, isDamaged := errors.AsType[*diskqueue.DamageError](err)
		switch {
		case isDamaged:
			s.meters.torn.AddInt64(damaged.Items)
			s.status.lost("a file of the queue is damaged")
			s.leaveOut(damaged)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			s.log.Warn("could not read the forwarding queue; will retry", "err", err)
			return nil
		default:
			r := decodeRecord(data)
			s.peeked = &queuedRecord{r, next, packedAt(r.body)}
		}
	}
	return s.peeked
}

// sendBacklog sends several requests at a time, until the queue is empty or the lane has stopped.
//
// It begins with one request, and allows one more for each that passes at once. An engine that fails or limits its
// rate gets no new request while one is being retried, and half as many afterwards.
func (s *sender) sendBacklog(ctx context.Context) {
	type response struct {
		*request
		outcome
	}
	responses := make(chan response)
	w := window{signal: s.signal, busy: map[uint64]bool{}}
	allowed := 1
	inFlight := 0
	isInterrupted := false
	for {
		s.slide(&w)
		for inFlight < allowed && s.retrying.Load() == 0 && !isInterrupted {
			r := w.take()
			if r == nil {
				break
			}
			inFlight++
			go func() { responses <- response{r, s.deliverAll(ctx, r.compressed(), r.end())} }()
		}
		if inFlight == 0 {
			return
		}
		select {
		case <-s.written:
		case r := <-responses:
			inFlight--
			if r.isFinal {
				w.finish(r.request)
			} else {
				isInterrupted = true
			}
			if r.wasRetried {
				allowed = max(allowed/2, 1)
			} else {
				allowed = min(allowed+1, maxInFlight)
			}
		}
	}
}

// slide releases the records at the start of a window that are done, and fills it from the queue.
func (s *sender) slide(w *window) {
	if next, ok := w.advance(s.dropped); ok {
		s.release(next)
	}
	for !s.isStopping() {
		r := s.peek()
		if r == nil || !w.accepts(r.queued) {
			break
		}
		w.add(*r)
		s.peeked = nil
	}
	if len(w.entries) > 0 {
		s.status.sending(w.entries[0].queued)
	}
}
