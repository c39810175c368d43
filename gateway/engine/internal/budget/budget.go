// Package budget bounds the memory of the bodies that a gateway holds.
//
// Lura and its modules read bodies with io.ReadAll and decode them into maps, so their
// allocations cannot be counted. Instead, a Reader estimates what each part of a body
// will cost before it hands the part over, and charges that to the request's Account.
// All accounts draw on one Pool. The engine decides which bodies are held, and at what Cost.
package budget

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// smallCost is the highest cost of a body that may use all of a pool.
const smallCost = 1 << 20

// A body waits for room for at most maxWait, and looks for it once in pollInterval.
const (
	maxWait      = 2 * time.Second
	pollInterval = 10 * time.Millisecond
)

// Error reports a body that the gateway refuses to hold.
type Error struct {
	Status  int
	Message string
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// StatusCode returns the status that Lura sends to the client.
func (e *Error) StatusCode() int { return e.Status }

// ErrExhausted means that a body would fit if other requests held less.
var ErrExhausted = &Error{http.StatusServiceUnavailable, "the gateway has no memory left for this body (body_memory); try again later"}

// Pool is the memory that all requests share. It is safe for concurrent use.
type Pool struct{ size, used, waiting atomic.Int64 }

// Resize sets the size in bytes. Accounts keep what they hold.
func (p *Pool) Resize(size int64) { p.size.Store(size) }

// Used returns the bytes that accounts hold.
func (p *Pool) Used() int64 { return p.used.Load() }

// ceiling returns how far a body of the given cost may fill the pool. The rest keeps
// ordinary requests working during a flood of large ones.
func (p *Pool) ceiling(cost int64) int64 {
	switch size := p.size.Load(); {
	case cost <= smallCost:
		return size
	case cost <= size/32:
		return size - size/8
	default:
		return size - size/4
	}
}

// maxReserved returns the highest cost of a body that gets its room in advance.
func (p *Pool) maxReserved() int64 { return p.size.Load() / 8 }

func (p *Pool) take(n, ceiling int64) bool {
	for {
		used := p.used.Load()
		if used+n > ceiling {
			return false
		}
		if p.used.CompareAndSwap(used, used+n) {
			return true
		}
	}
}

// Account is the memory that one request holds. It is safe for concurrent use.
type Account struct {
	Pool *Pool
	// Optional marks work that yields to other requests. It may fill only half of the pool.
	Optional bool
	// Deadline is when the request times out. Without one, its bodies never wait for room.
	Deadline time.Time

	mu     sync.Mutex // guards what follows
	held   int64
	closed bool
}

// Key is the context key of a request's *Account.
type Key struct{}

// From returns the account of ctx, or nil if it has none.
func From(ctx context.Context) *Account {
	a, _ := ctx.Value(Key{}).(*Account)
	return a
}

// Take charges n bytes, and reports false if there is no room for them.
func (a *Account) Take(n int64) bool { return a.Grow(n, n) }

// Grow is Take for n more bytes of something that then costs total.
func (a *Account) Grow(n, total int64) bool {
	ceiling := a.Pool.ceiling(total)
	if a.Optional {
		ceiling = a.Pool.size.Load() / 2
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || !a.Pool.take(n, ceiling) {
		return false
	}
	a.held += n
	return true
}

// reserve is Grow with a short wait for room. So few may wait that what they hold
// meanwhile, at most reserveAfter each, stays within an eighth of the pool.
func (a *Account) reserve(n, total int64) bool {
	mayWait := a.Pool.waiting.Add(1) <= a.Pool.size.Load()/8/reserveAfter
	defer a.Pool.waiting.Add(-1)
	giveUp := time.Now().Add(min(maxWait, time.Until(a.Deadline)/2))
	for !a.Grow(n, total) {
		if !mayWait || !time.Now().Before(giveUp) {
			return false
		}
		time.Sleep(pollInterval)
	}
	return true
}

// Held returns the bytes that are charged to a.
func (a *Account) Held() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// Refund returns n bytes to the pool.
func (a *Account) Refund(n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n = min(n, a.held); n > 0 {
		a.held -= n
		a.Pool.used.Add(-n)
	}
}

// Keep returns all but n bytes to the pool.
func (a *Account) Keep(n int64) { a.Refund(a.Held() - n) }

// Close returns everything to the pool. Later charges fail.
func (a *Account) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.held > 0 {
		a.Pool.used.Add(-a.held)
	}
	a.held, a.closed = 0, true
}

var messageCost = Sum(JSON, XML)

// Await charges the account of ctx, if any, for decoding a message that has already
// arrived. Refusing a message could lose it, so Await waits for room until ctx ends.
// It fails at once if the message can never fit.
func Await(ctx context.Context, message []byte) error {
	a := From(ctx)
	if a == nil {
		return nil
	}
	cost := messageCost.of(message)
	if ceiling := a.Pool.ceiling(cost); cost > ceiling {
		return tooCostly(http.StatusBadGateway, ceiling)
	}
	for !a.Take(cost) {
		if sleep.For(ctx, pollInterval) != nil {
			return ErrExhausted
		}
	}
	return nil
}

func tooCostly(status int, ceiling int64) *Error {
	return &Error{status, fmt.Sprintf("processing the body would take more than %d bytes of memory; send less, or raise body_memory", ceiling)}
}
