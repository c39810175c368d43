package pubsub

import (
	"context"
	"errors"
	"sync"
	"time"
)

// openTimeout bounds an attempt to connect or to shut down.
const openTimeout = 10 * time.Second

var errClosed = errors.New("the configuration has ended")

// lazy opens a connection when it is first wanted, and again after a failure:
// drivers do not come back by themselves.
type lazy[T handle] struct {
	open func(context.Context) (T, error)

	mu      sync.Mutex // guards what follows
	value   T          // the zero value is none
	opening chan struct{}
	err     error // of the last attempt
	closed  bool
}

// get returns the connection. Concurrent callers share one attempt to open it.
func (l *lazy[T]) get(ctx context.Context) (T, error) {
	var none T
	l.mu.Lock()
	if l.closed || l.value != none {
		defer l.mu.Unlock()
		if l.closed {
			return none, errClosed
		}
		return l.value, nil
	}
	done := l.opening
	if done == nil {
		done = make(chan struct{})
		l.opening = done
		go l.connect(done)
	}
	l.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
		return none, ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.value == none && l.err == nil {
		return none, errClosed
	}
	return l.value, l.err
}

func (l *lazy[T]) connect(done chan struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	value, err := l.open(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.opening, l.err = nil, err
	if err != nil {
		return
	}
	if l.closed {
		go shutDown(value)
		return
	}
	l.value = value
}

// failed forgets a connection that had an error of its own.
func (l *lazy[T]) failed(ctx context.Context, value T) {
	if ctx.Err() != nil { // the request ended, not the connection
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.value == value {
		var none T
		l.value = none
		go shutDown(value)
	}
}

func (l *lazy[T]) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	var none T
	if l.value != none {
		go shutDown(l.value)
	}
	l.closed, l.value = true, none
}
