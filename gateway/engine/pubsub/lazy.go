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
	open func(context.Context) (*connection[T], error)

	mu      sync.Mutex     // guards what follows
	value   *connection[T] // nil while there is none
	opening chan struct{}
	err     error // of the last attempt
	closed  bool
}

// get returns the connection. Concurrent callers share one attempt to open it.
func (l *lazy[T]) get(ctx context.Context) (*connection[T], error) {
	l.mu.Lock()
	if l.closed || l.value != nil {
		defer l.mu.Unlock()
		if l.closed {
			return nil, errClosed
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
		return nil, ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.value == nil && l.err == nil {
		return nil, errClosed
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
		go value.shutDown()
		return
	}
	l.value = value
}

// failed forgets a connection that had an error of its own.
func (l *lazy[T]) failed(value *connection[T]) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.value == value {
		l.value = nil
		go value.shutDown()
	}
}

func (l *lazy[T]) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.value != nil {
		go l.value.shutDown()
	}
	l.closed, l.value = true, nil
}
