package fleet

import (
	"context"
	"iter"
	"math"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Request is one request, with all that decides how it ends.
type Request struct {
	// At is the time since the fleet began, which was in a morning unless Fleet.Shift is set.
	At time.Duration
	// Node is an index into Fleet.Nodes.
	Node int
	// Endpoint is nil if the path matches none.
	Endpoint *Endpoint
	// Caller has no name if it is a stranger.
	Caller *Caller
	// Refusal, unless it is zero, is how the gateway responds without calling a backend. Real gateways
	// refuse only what Endpoint and Caller give them cause to.
	Refusal Outcome
	// Calls has an entry for each of the endpoint's backends.
	Calls []Call
}

// Call is what a backend does with a request.
type Call struct {
	Latency time.Duration
	// Status and Bytes are those of the response. A JSON object has at least two bytes.
	Status, Bytes int
	// Fault, if set, replaces the response. It is reason.ConnectionLost, reason.BackendTimeout or
	// reason.ConnectionRefused. Real backends cannot refuse a single call, and lose it instead.
	Fault reason.Reason
}

// Outcome is how a request ends. Reason is empty if it was served in full.
type Outcome struct {
	Status int
	Reason reason.Reason
}

// Outcome returns how a gateway responds to r.
func (r *Request) Outcome() Outcome {
	if r.Refusal != (Outcome{}) {
		return r.Refusal
	}
	if c := r.Calls[0]; r.Endpoint.Proxies && c.Fault == "" {
		return Outcome{c.Status, c.Failure()}
	}
	var why reason.Reason
	failed := 0
	for _, c := range r.Calls {
		if c.Failure() != "" {
			why = c.Failure()
			failed++
		}
	}
	switch failed {
	case 0:
		return Outcome{Status: http.StatusOK}
	case len(r.Calls):
		return Outcome{http.StatusInternalServerError, why}
	}
	return Outcome{http.StatusOK, reason.Incomplete}
}

// Failure returns why the call has failed, or "".
func (c Call) Failure() reason.Reason {
	if c.Fault == "" && c.Status >= http.StatusBadRequest {
		return reason.BackendStatus
	}
	return c.Fault
}

// Key is what requests are counted by. Route is empty if the path matched no endpoint.
type Key struct {
	Method, Route string
	Outcome
}

// Counts holds numbers of requests.
type Counts map[Key]int

// Total returns the number of all requests.
func (c Counts) Total() (n int) {
	for _, count := range c {
		n += count
	}
	return n
}

// Key returns what r is counted under.
func (r *Request) Key() Key {
	if r.Endpoint == nil {
		return Key{http.MethodGet, "", r.Outcome()}
	}
	return Key{r.Endpoint.Method, r.Endpoint.Route, r.Outcome()}
}

// http returns r as its caller sends it to the gateway at base.
func (r *Request) http(base string) *http.Request {
	path := "/wp-login.php"
	if r.Endpoint != nil {
		path = strings.Replace(r.Endpoint.Route, "{id}", "7", 1)
	}
	req, err := http.NewRequestWithContext(context.Background(), r.Key().Method, base+path, nil)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	req.Header.Set("User-Agent", r.Caller.UserAgent)
	if r.Caller.Key != "" {
		req.Header.Set("Authorization", "Bearer "+r.Caller.Key)
	}
	return req
}

var (
	scanner   = &Caller{UserAgent: "zgrab/0.x", Address: netip.MustParseAddr("203.0.113.7")}
	forgetful = &Caller{UserAgent: "curl/8.5.0", Address: netip.MustParseAddr("203.0.113.8")}
	outdated  = &Caller{UserAgent: "python-requests/2.25", Key: "withdrawn", Address: netip.MustParseAddr("203.0.113.9")}
)

// swing is how far the rate is above its mean at the peak of the day, and below it at night.
const swing = 0.6

// Requests returns the traffic from the fleet's beginning, without end. Arrivals are a Poisson process,
// unless the size is that of an office.
func (f *Fleet) Requests() iter.Seq[*Request] {
	if f.office {
		return f.officeRequests
	}
	return func(yield func(*Request) bool) {
		rng := rand.New(rand.NewPCG(f.seed, 1))
		for at := time.Duration(0); ; {
			at += time.Duration(rng.ExpFloat64() / (f.rate * (1 + swing)) * 1e9)
			if rng.Float64()*(1+swing) > f.Load(at) {
				continue
			}
			if r := f.Draw(rng, at); (f.Disturb == nil || f.Disturb(r)) && !yield(r) {
				return
			}
		}
	}
}

// Load returns the rate at a time, as a multiple of the day's mean.
func (f *Fleet) Load(at time.Duration) float64 {
	if f.office {
		return officeLoad(at + f.Shift)
	}
	return 1 + swing*math.Sin(2*math.Pi*(at+f.Shift).Hours()/24)
}

// Draw returns a request of the ordinary traffic.
func (f *Fleet) Draw(rng *rand.Rand, at time.Duration) *Request {
	e := f.Endpoints[f.traffic.draw(rng)]
	r := &Request{At: at, Node: rng.IntN(len(f.Nodes)), Endpoint: e, Caller: e.callers[e.shares.draw(rng)]}
	switch luck := rng.Float64(); {
	case luck < 0.005:
		r.Endpoint, r.Caller, r.Refusal = nil, scanner, Outcome{http.StatusNotFound, reason.NoRoute}
		return r
	case luck < 0.010 && e.Protected:
		r.Caller, r.Refusal = forgetful, Outcome{http.StatusUnauthorized, reason.APIKeyMissing}
	case luck < 0.015 && e.Protected:
		r.Caller, r.Refusal = outdated, Outcome{http.StatusUnauthorized, reason.APIKeyInvalid}
	}
	return f.WithCalls(rng, r)
}

// WithCalls gives r the calls of an ordinary day, and returns it.
func (f *Fleet) WithCalls(rng *rand.Rand, r *Request) *Request {
	for _, b := range r.Endpoint.Backends {
		r.Calls = append(r.Calls, f.newCall(rng, r.At, r.Endpoint, b))
	}
	return r
}

func (f *Fleet) newCall(rng *rand.Rand, at time.Duration, e *Endpoint, b *Backend) Call {
	c := Call{
		Latency: min(time.Duration(float64(b.Latency)*math.Exp(rng.NormFloat64()/2)), Timeout/3),
		Status:  http.StatusOK, Bytes: 20 + int(500*math.Exp(rng.NormFloat64())),
	}
	if rng.Float64() < b.Flaky*f.clump(b, at) {
		c.Status = http.StatusServiceUnavailable
		if rng.IntN(10) == 0 {
			c.Fault = reason.BackendTimeout
		}
		return c
	}
	switch luck := rng.Float64(); {
	case !e.Proxies:
	case luck < 0.03:
		c.Status = http.StatusNotFound
	case luck < 0.04 && e.Method != http.MethodGet:
		c.Status = http.StatusUnprocessableEntity
	case luck < 0.035:
		c.Status, c.Bytes = http.StatusNotModified, 0
	case luck < 0.04:
		c.Bytes = len("{}")
	}
	return c
}

// clump returns the factor on a backend's share of failures. Its mean is 1, and a tenth of
// the time holds more than half of the failures.
func (f *Fleet) clump(b *Backend, at time.Duration) float64 {
	if rand.NewPCG(f.seed^uint64(b.index)<<32, uint64(at/(15*time.Second))).Uint64()%10 == 0 {
		return 5.5
	}
	return 0.5
}

// play starts each request of the first length in a goroutine when its time has come, and counts
// what do returns. It ends early with ctx, and waits for the requests that it has started.
func (f *Fleet) play(ctx context.Context, length time.Duration, speed float64, do func(*Request) Key) Counts {
	var mu sync.Mutex // guards counts
	var running sync.WaitGroup
	counts, began, timer := Counts{}, time.Now(), time.NewTimer(0)
	defer timer.Stop()
	// A dropped request must pass the time too, or a silence would never end.
	all := *f
	all.Disturb = nil
	requests := f.Script
	if requests == nil {
		requests = all.Requests()
	}
	for r := range requests {
		timer.Reset(time.Duration(float64(min(r.At, length))/speed) - time.Since(began))
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
		if r.At >= length || ctx.Err() != nil {
			break
		}
		if f.Disturb != nil && !f.Disturb(r) {
			continue
		}
		running.Go(func() {
			key := do(r)
			mu.Lock()
			defer mu.Unlock()
			counts[key]++
		})
	}
	running.Wait()
	return counts
}
