package membudget

import (
	"context"
	"errors"
	"slices"
	"time"
)

// A Share is the part of a budget that one request holds. It is safe for concurrent use.
type Share struct {
	b     *Budget
	class Class
	owner Owner
	born  time.Time

	held int64
	// rank is the number of large shares that the owner had when this one asked to become large.
	rank    int
	isLarge bool
	waits   int // its waiters in the queue
	// err is set once the share has been ended or released. It then grows no more.
	err error
	// end stops the request, which has depended on its client since a time. It is nil if the request does not.
	end   func(error)
	since time.Time
}

// Open returns an empty share. The caller must release it.
func (b *Budget) Open(c Class, o Owner) *Share {
	return &Share{b: b, class: c, owner: o, born: time.Now()}
}

// Held returns the bytes of the share.
func (s *Share) Held() int64 {
	s.b.mu.Lock()
	defer s.b.mu.Unlock()
	return s.held
}

// Grow raises the share to n bytes, or to Budget.Most if n is larger. It returns how long it has waited.
// If that would be more than limit, the error is ErrBusy.
func (s *Share) Grow(ctx context.Context, n int64, limit time.Duration) (waited time.Duration, err error) {
	w, err := s.ask(min(n, s.b.Most(s.class)))
	if w == nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, ErrBusy)
	defer cancel()
	err = s.b.await(ctx, w)
	return time.Since(w.began), err
}

// ask grows the share if it can at once. Otherwise it returns a waiter in the queue.
func (s *Share) ask(n int64) (*waiter, error) {
	b := s.b
	b.mu.Lock()
	defer b.mu.Unlock()
	if s.err != nil || n <= s.held {
		return nil, s.err
	}
	if s.held == 0 {
		s.since = time.Now()
	}
	if n > small && !s.isLarge {
		s.isLarge = true
		s.rank = b.large[s.owner]
		b.large[s.owner]++
	}
	request := waiter{share: s, bytes: n}
	mayPass := len(b.queue) == 0 || request.isSmall()
	if mayPass && b.lack(&request).isMet() {
		s.setLocked(n)
		return nil, nil
	}
	w := &waiter{share: s, bytes: n, began: time.Now(), answer: make(chan error, 1)}
	at, _ := slices.BinarySearchFunc(b.queue, w, compareWaiters)
	b.queue = slices.Insert(b.queue, at, w)
	s.waits++
	b.serveLocked()
	return w, nil
}

func (s *Share) setLocked(n int64) {
	if s.held == 0 {
		s.b.holders[s] = struct{}{}
	}
	s.accountLocked(n)
	if s.isLarge {
		s.b.peak.note(s.b.Used())
	}
}

func (s *Share) accountLocked(n int64) {
	s.b.used.Add(n - s.held)
	if s.class != Views {
		s.b.exports.Add(n - s.held)
	}
	s.held = n
}

var errReleased = errors.New("BUG: the share has been released")

// Release gives the memory back. It may be called twice.
func (s *Share) Release() {
	s.b.mu.Lock()
	defer s.b.mu.Unlock()
	s.err = errReleased
	s.emptyLocked()
}

func (s *Share) emptyLocked() {
	b := s.b
	s.accountLocked(0)
	delete(b.holders, s)
	if s.isLarge {
		b.large[s.owner]--
		if b.large[s.owner] == 0 {
			delete(b.large, s.owner)
		}
	}
	s.isLarge = false
	b.serveLocked()
}
