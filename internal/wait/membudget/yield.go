package membudget

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// patience is how long a share may depend on its client while others wait for its memory.
	patience = time.Second
	// viewersPatience is the same between two viewers.
	viewersPatience = 5 * time.Second
)

// ErrSlow ends a share that has depended on its client for too long while others waited. It matches ErrBusy.
var ErrSlow = fmt.Errorf("the request took too long, and %w", ErrBusy)

// Yield says that the request now goes at the pace of its client, so that others may end it. They do that by
// calling end, which must not block, and must not use the budget. Yield(nil) takes that back.
//
// It returns the cause if the share has been ended.
func (s *Share) Yield(end func(cause error)) error {
	s.b.mu.Lock()
	defer s.b.mu.Unlock()
	s.end = end
	return s.err
}

func (s *Share) isOverdue(after time.Duration) bool {
	return s.end != nil && s.waits == 0 && time.Since(s.since) >= after
}

// yieldsTo reports whether s is to be ended for the first in the queue.
func (s *Share) yieldsTo(w *waiter) bool {
	first := w.share
	switch {
	case s == first || s.err != nil:
		return false
	case s.waits > 0: // It is further back in the queue, so the two would wait for each other.
		return true
	case first.class == Views:
		return s.class == Views && s.rank > first.rank && s.isOverdue(viewersPatience)
	}
	// Of two slow senders with one large request each, neither ends the other. Neither would ever finish.
	comesLater := s.class > first.class || w.isSmall() || s.rank > first.rank || s.held <= small
	return comesLater && s.isOverdue(patience)
}

// makeRoomLocked ends the fewest shares that let w fit, and reports whether it has ended any.
func (b *Budget) makeRoomLocked(w *waiter) bool {
	lack := b.lack(w)
	var yielding []*Share
	lasting := lack // what is left of it when the requests in progress have ended
	for s := range b.holders {
		switch {
		case s.err != nil:
			lack, lasting = lack.without(s), lasting.without(s)
		case s.yieldsTo(w):
			yielding = append(yielding, s)
		case s != w.share && s.waits == 0 && (s.class == Views || !s.isOverdue(patience)):
			lasting = lasting.without(s)
		}
	}
	// Those that wait have done no wrong, and a refusal wastes their work. So they are ended only where
	// the requests in progress cannot make the room.
	slices.SortFunc(yielding, func(x, y *Share) int {
		return cmp.Or(cmp.Compare(x.waits, y.waits), cmp.Compare(y.class, x.class), cmp.Compare(y.held, x.held))
	})
	hasEnded := false
	for _, s := range yielding {
		if lack.isMet() || s.waits > 0 && lasting.isMet() {
			break
		}
		if s.class == Views && lack.all <= 0 {
			continue
		}
		lack, lasting = lack.without(s), lasting.without(s)
		hasEnded = true
		if s.waits > 0 {
			s.err = ErrBusy
		} else {
			s.endLocked(ErrSlow)
		}
	}
	return hasEnded
}

func (s *Share) endLocked(cause error) {
	s.err = cause
	s.end(cause)
}

// EndSlowest ends the export that has depended on its sender for the longest time, and reports whether one was
// overdue. It is for a caller that lacks something other than memory.
func (b *Budget) EndSlowest() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	var slowest *Share
	for s := range b.holders {
		isCandidate := s.class != Views && s.err == nil && s.isOverdue(patience)
		if isCandidate && (slowest == nil || s.since.Before(slowest.since)) {
			slowest = s
		}
	}
	if slowest != nil {
		slowest.endLocked(ErrSlow)
	}
	return slowest != nil
}

// ErrShort ends views when the memory of the process runs out. It matches ErrBusy.
var ErrShort = fmt.Errorf("the query may be too large, because %w", ErrBusy)

// EndViews ends all views that hold memory. It is for a process that is about to run out of it, because a
// query has taken more than its share.
func (b *Budget) EndViews() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for s := range b.holders {
		if s.class == Views && s.err == nil && s.end != nil {
			s.endLocked(ErrShort)
		}
	}
	b.serveLocked()
}

// IsBusy reports whether err is a refusal of a budget.
func IsBusy(err error) bool { return errors.Is(err, ErrBusy) }
