package metrics

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// querySlots limits the concurrent requests to Handler. A quarter of the slots is
// reserved for callers with no running request, so nobody waits behind another's
// heavy queries. The others wait in a queue.
type querySlots struct {
	size, reserved int
	timeout        time.Duration

	mu      sync.Mutex
	taken   int
	running map[string]int // by caller
	queue   []*waiter      // in the order in which they came
}

// waiter is a queued request.
type waiter struct {
	caller  string
	weight  int
	granted chan struct{} // closed when it gets a slot
}

const (
	// maxWaiting limits the queued requests of all callers, per slot. One caller may have half of them. All
	// of a Grafana is one caller, and each of its viewers sends some dozen requests at once.
	maxWaiting = 64
	// A request counts once more for each waiterBytes of its form, which bounds the memory of the queue.
	waiterBytes = 256 << 10
)

func newQuerySlots(size int, timeout time.Duration) *querySlots {
	p := &querySlots{size: size, timeout: timeout, running: map[string]int{}}
	if size > 1 {
		p.reserved = max(1, size/4)
	}
	return p
}

// free reports whether the caller may have a slot now.
func (p *querySlots) free(caller string) bool {
	if p.running[caller] > 0 {
		return p.taken < p.size-p.reserved
	}
	return p.taken < p.size
}

func (p *querySlots) grant(caller string) {
	p.taken++
	p.running[caller]++
}

// acquire waits for a slot for a request of some bytes. The caller must call leave.
func (p *querySlots) acquire(ctx context.Context, caller string, bytes int) (leave func(), _ error) {
	leave = sync.OnceFunc(func() { p.release(caller) })
	p.mu.Lock()
	waiting, all := 0, 0
	for _, v := range p.queue {
		all += v.weight
		if v.caller == caller {
			waiting += v.weight
		}
	}
	if waiting == 0 && p.free(caller) {
		p.grant(caller)
		p.mu.Unlock()
		return leave, nil
	}
	if waiting >= maxWaiting*p.size/2 || all >= maxWaiting*p.size {
		defer p.mu.Unlock()
		return nil, fmt.Errorf("%d queries are running, %d of them yours, and %d of yours are queued: try again later", p.taken, p.running[caller], waiting)
	}
	v := &waiter{caller, 1 + bytes/waiterBytes, make(chan struct{})}
	p.queue = append(p.queue, v)
	p.mu.Unlock()
	select {
	case <-v.granted:
		return leave, nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	i := slices.Index(p.queue, v)
	if i >= 0 {
		p.queue = slices.Delete(p.queue, i, i+1)
	}
	p.mu.Unlock()
	if i < 0 { // it got a slot at the same moment
		leave()
	}
	return nil, fmt.Errorf("timed out after waiting %s for other queries: try again later", p.timeout)
}

func (p *querySlots) release(caller string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.taken--
	if p.running[caller]--; p.running[caller] == 0 {
		delete(p.running, caller)
	}
	p.queue = slices.DeleteFunc(p.queue, func(v *waiter) bool {
		if !p.free(v.caller) {
			return false
		}
		p.grant(v.caller)
		close(v.granted)
		return true
	})
}

// counts returns how many requests are worked on and how many wait.
func (p *querySlots) counts() (running, waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken, len(p.queue)
}

type callerKey struct{}

// WithCaller names the caller of Handler, for fair sharing. The default is the
// client's address.
func WithCaller(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, callerKey{}, name)
}

func callerOf(r *http.Request) string {
	if name, ok := r.Context().Value(callerKey{}).(string); ok && name != "" {
		return name
	}
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}
