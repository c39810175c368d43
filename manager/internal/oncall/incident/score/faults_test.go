//go:build slow

package score

import (
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// fault is a true incident.
type fault struct {
	span
	family string
	number int
	ramp   time.Duration

	// The subject is the requests that fit all that is set. An incident must name it.
	backend  *fleet.Backend
	nodes    []int
	endpoint *fleet.Endpoint
	callers  []*fleet.Caller
	// only narrows the subject without being its cause.
	only func(*fleet.Endpoint) bool
	// An incident must have these too, if they are set. A revision stands for its nodes.
	kind     api.IncidentKind
	reason   reason.Reason
	revision binnacle.Revision

	// change is made to a share of the subject. Otherwise delay is added to all its calls.
	change func(*fleet.Request)
	share  float64
	delay  func(fleet.Call) time.Duration

	gradual, flaps, deployed, behindBot bool

	// harmed counts the requests that would have been served well, and usual those of the subject
	// that would have failed anyway. shared counts the harmed ones by backend, node, endpoint,
	// consumer and reason. Strangers are not counted.
	harmed, usual int
	shared        map[any]int
}

// family draws the place and the size of one kind of fault, which begins as a total failure.
type family struct {
	name string
	draw func(*world, dice, *fault)
}

const (
	floor    = 20 // harmed requests
	slowest  = fleet.Timeout - 100*time.Millisecond
	flapDown = 25 * time.Second
	flapEach = 90 * time.Second
	lost     = -1 // as a node, for a request that never arrives
)

var families = []family{
	{"backend-down", func(w *world, d dice, f *fault) {
		f.backend = oneOf(d, w.Backends...)
		f.change = oneOf(d, f.breakCalls(reason.ConnectionRefused), f.answer(http.StatusServiceUnavailable))
	}},
	{"backend-partial", func(w *world, d dice, f *fault) {
		f.backend, f.share = oneOf(d, w.Backends...), between(d, 0.06, 0.7)
		f.change = oneOf(d, f.breakCalls(reason.ConnectionLost), f.answer(http.StatusInternalServerError), f.answer(http.StatusServiceUnavailable))
	}},
	{"backend-hangs", func(w *world, d dice, f *fault) {
		f.backend, f.change, f.kind = oneOf(d, w.Backends...), f.breakCalls(reason.BackendTimeout), ""
	}},
	{"backend-flaps", func(w *world, d dice, f *fault) {
		f.backend, f.change, f.flaps = oneOf(d, w.Backends...), f.breakCalls(reason.ConnectionRefused), true
	}},
	{"backend-slow", func(w *world, d dice, f *fault) { f.backend = oneOf(d, w.Backends...); f.slow(d) }},
	{"400ms-to-1s", func(w *world, d dice, f *fault) {
		f.backend = oneOf(d, slices.DeleteFunc(slices.Clone(w.Backends), func(b *fleet.Backend) bool { return b.Latency != slowBackend })...)
		f.kind, f.delay = api.IncidentSlow, func(c fleet.Call) time.Duration { return c.Latency * 3 / 2 }
	}},
	{"vendor-429", func(w *world, d dice, f *fault) {
		f.backend, f.share, f.change = oneOf(d, w.Backends...), 1./3, f.answer(http.StatusTooManyRequests)
	}},
	{"node-failing", func(w *world, d dice, f *fault) {
		f.nodes, f.share = []int{d.IntN(w.size.Nodes)}, oneOf(d, 1, between(d, 0.06, 0.7))
		f.change = oneOf(d, f.breakCalls(reason.ConnectionRefused), refuse(http.StatusServiceUnavailable, reason.Overloaded))
	}},
	{"node-slow", func(w *world, d dice, f *fault) { f.nodes = []int{d.IntN(w.size.Nodes)}; f.slow(d) }},
	{"node-cut-off", func(w *world, d dice, f *fault) {
		f.nodes, f.backend, f.kind = []int{d.IntN(w.size.Nodes)}, ranked(d, w.Backends), ""
		f.change = f.breakCalls(oneOf(d, reason.ConnectionRefused, reason.BackendTimeout))
	}},
	{"bad-revision", func(w *world, d dice, f *fault) {
		f.nodes, f.deployed, f.only = d.Perm(w.size.Nodes)[:1+d.IntN((w.size.Nodes+1)/2)], true, w.service(d)
		f.share = oneOf(d, 1, between(d, 0.1, 0.7))
		f.change = oneOf(d, f.answer(http.StatusNotFound), refuse(http.StatusInternalServerError, reason.ScriptError))
	}},
	{"endpoint-failing", func(w *world, d dice, f *fault) {
		f.endpoint, f.share, f.change = ranked(d, w.Endpoints), oneOf(d, 1, between(d, 0.1, 0.7)), f.answer(http.StatusInternalServerError)
	}},
	{"empty-responses", func(w *world, d dice, f *fault) {
		f.endpoint = w.endpoint(d, func(e *fleet.Endpoint) bool { return e.Method == http.MethodGet && len(e.Backends) == 1 })
		f.kind, f.change = "", func(r *fleet.Request) { r.Calls[0].Bytes = min(r.Calls[0].Bytes, len("{}")) }
	}},
	{"removed-route", func(w *world, d dice, f *fault) {
		f.endpoint, f.deployed, f.kind = ranked(d, w.Endpoints), true, ""
		f.change = func(r *fleet.Request) { r.Endpoint, r.Calls, r.Refusal = nil, nil, noRoute }
	}},
	{"401-behind-bot", func(w *world, d dice, f *fault) {
		f.endpoint, f.behindBot, f.kind = w.login(d), true, ""
		f.change = unauthorized(f.endpoint)
	}},
	{"key-rotation", func(w *world, d dice, f *fault) {
		f.reason, f.only, f.share = reason.UnknownKey, both(protected, w.service(d)), oneOf(d, 1, between(d, 0.1, 0.7))
		f.change = refuse(http.StatusUnauthorized, f.reason)
	}},
	{"tokens-expire", func(w *world, d dice, f *fault) {
		f.reason, f.only, f.share, f.gradual = reason.TokenExpired, both(protected, w.service(d)), between(d, 0.3, 0.9), true
		f.change = refuse(http.StatusUnauthorized, f.reason)
	}},
	{"consumer-500", func(w *world, d dice, f *fault) {
		f.callers, f.only, f.change = []*fleet.Caller{ranked(d, w.Callers)}, both(protected, w.service(d)), f.answer(http.StatusInternalServerError)
	}},
	{"consumer-403", func(w *world, d dice, f *fault) {
		f.callers, f.only, f.change = []*fleet.Caller{ranked(d, w.Callers)}, both(protected, w.service(d)), refuse(http.StatusForbidden, reason.Role)
	}},
	{"consumer-key", func(w *world, d dice, f *fault) {
		f.callers, f.only, f.kind = []*fleet.Caller{ranked(d, w.Callers)}, protected, ""
		f.change = refuse(http.StatusUnauthorized, reason.APIKeyInvalid)
	}},
	{"user-agent-400", func(w *world, d dice, f *fault) { // Any consumer with that user agent counts as its name.
		agent := oneOf(d, w.Callers...).UserAgent
		f.callers = slices.DeleteFunc(slices.Clone(w.Callers), func(c *fleet.Caller) bool { return c.UserAgent != agent })
		f.only, f.change = both(func(e *fleet.Endpoint) bool { return e.Protected && e.Proxies }, w.service(d)), f.answer(http.StatusBadRequest)
	}},
	{"traffic-lost", func(_ *world, _ dice, f *fault) {
		f.kind, f.share, f.change = api.IncidentNoTraffic, 0.7, func(r *fleet.Request) { r.Node = lost }
	}},
}

// service draws all endpoints, or those of one backend.
func (w *world) service(d dice) func(*fleet.Endpoint) bool {
	all, b := d.chance(0.5), ranked(d, w.Backends)
	return func(e *fleet.Endpoint) bool { return all || e.Backends[0] == b }
}

func both(a, b func(*fleet.Endpoint) bool) func(*fleet.Endpoint) bool {
	return func(e *fleet.Endpoint) bool { return a(e) && b(e) }
}

// refuse makes the gateway respond. After a 401 it does not know the consumer.
func refuse(status int, why reason.Reason) func(*fleet.Request) {
	return func(r *fleet.Request) {
		if r.Refusal.Status != 0 {
			return
		}
		r.Refusal = (fleet.Outcome{Status: status, Reason: why})
		if status == http.StatusUnauthorized {
			r.Caller = stranger
		}
	}
}

func unauthorized(e *fleet.Endpoint) func(*fleet.Request) {
	if e.Proxies && !e.Protected {
		return new(fault).answer(http.StatusUnauthorized)
	}
	return refuse(http.StatusUnauthorized, reason.APIKeyInvalid)
}

// calls returns a change of the calls to the fault's backend, or of all if it has none.
func (f *fault) calls(change func(*fleet.Call, *fleet.Backend)) func(*fleet.Request) {
	return func(r *fleet.Request) {
		for i, b := range r.Endpoint.Backends {
			if f.backend == nil || f.backend == b {
				change(&r.Calls[i], b)
			}
		}
	}
}

func (f *fault) answer(status int) func(*fleet.Request) {
	return f.calls(func(c *fleet.Call, _ *fleet.Backend) { c.Status, c.Bytes = status, 60 })
}

func (f *fault) breakCalls(why reason.Reason) func(*fleet.Request) {
	return f.calls(func(c *fleet.Call, _ *fleet.Backend) { c.Fault, c.Latency = why, time.Millisecond })
}

func (f *fault) slow(d dice) {
	delay := between(d, 300*time.Millisecond, 2*time.Second)
	f.kind, f.delay = api.IncidentSlow, func(fleet.Call) time.Duration { return delay }
}

func (f *fault) hits(r *fleet.Request) bool {
	e := r.Endpoint
	return e != nil && (f.endpoint == nil || f.endpoint == e) && (f.backend == nil || slices.Contains(e.Backends, f.backend)) &&
		(f.nodes == nil || slices.Contains(f.nodes, r.Node)) && (f.callers == nil || slices.Contains(f.callers, r.Caller)) && (f.only == nil || f.only(e))
}

// planFaults draws n faults after half an hour of history. One in five begins during the one before.
// About a third of them harm 20 to 40 requests, and one in twelve fewer.
func (w *world) planFaults(d dice, n int, of []family) {
	const sampled = 300 // seconds
	var sample []*fleet.Request
	for range min(n, 1) * int(sampled*w.size.Rate) {
		r := w.Draw(d.Rand, 0)
		r.Node, sample = d.IntN(w.size.Nodes), append(sample, r)
	}
	for last := (span{to: 27 * time.Minute}); len(w.faults) < n; {
		from, kind := last.to+between(d, 3*time.Minute, 6*time.Minute), oneOf(d, of...)
		if len(w.faults) > 0 && d.chance(0.2) {
			from = last.from + time.Duration(d.Int64N(int64(last.to-last.from)))
		}
		harm := oneOf(d, 0, 0, 0, 0, 0, 0, 0, 25, 28, 31, 34, 12.)
		for try := 1; ; try++ {
			f := &fault{family: kind.name, number: len(w.faults) + 1, kind: api.IncidentFailing, share: 1, shared: map[any]int{}}
			kind.draw(w, d, f)
			rate := 0.0
			for _, r := range sample {
				if f.hits(r) {
					rate += f.share * w.Load(from) / sampled
				}
			}
			if f.fit(d, from, rate, harm) && !slices.ContainsFunc(w.faults, f.collides) {
				w.add(d, f)
				last = span{f.from, max(last.to, f.to)}
				break
			}
			if try%10 == 0 { // Some families cannot be small, and some places are taken.
				from, kind = from+time.Minute, oneOf(d, of...)
			}
			if try == 60 {
				harm = 0
			}
		}
	}
}

// fit gives f a ramp and a length, with which it harms about so many requests, or at least 60 if
// harm is 0. rate is the requests that it harms in a second at its worst.
func (f *fault) fit(d dice, from time.Duration, rate, harm float64) bool {
	ramp, shortest := 0.0, 30*time.Second
	if f.flaps {
		rate, shortest = rate*flapDown.Seconds()/flapEach.Seconds(), 2*flapEach
	} else if f.gradual || !f.deployed && d.chance(0.25) {
		ramp, shortest = between(d, 0.5, 0.85), 2*time.Minute
	}
	rate *= 1 - ramp/2
	length := between(d, 90*time.Second, 12*time.Minute)
	if harm > 0 {
		length = time.Duration(min(harm/rate, 3600) * 1e9)
	}
	fits := length >= shortest && length <= 12*time.Minute && (harm > 0 || rate*length.Seconds() >= 3*floor)
	if f.flaps {
		length = length.Truncate(flapEach) + flapDown
	}
	f.span, f.ramp = span{from, from + length}, time.Duration(ramp*float64(length))
	return fits
}

// collides reports whether two faults are so close in time and place that they may count as one.
func (f *fault) collides(o *fault) bool {
	if !f.near(o.span, 13*time.Minute) {
		return false
	}
	places := o.places()
	return slices.ContainsFunc(f.places(), func(p any) bool { return slices.Contains(places, p) })
}

func (f *fault) places() (list []any) {
	add := func(has bool, place any) {
		if has {
			list = append(list, place)
		}
	}
	add(f.backend != nil, f.backend)
	add(f.reason != "", "tokens")
	add(f.deployed, "revision")
	add(f.kind == api.IncidentNoTraffic, f.kind)
	for i := 0; f.endpoint != nil && i < len(f.endpoint.Backends); i++ {
		add(true, f.endpoint.Backends[i])
	}
	for _, node := range f.nodes {
		add(true, node)
	}
	for _, c := range f.callers {
		add(true, c)
	}
	return list
}

func (w *world) add(d dice, f *fault) {
	w.faults, w.length = append(w.faults, f), max(w.length, f.to+lingers+time.Minute)
	if f.deployed {
		w.rollouts = append(w.rollouts, &rollout{span: f.span, fault: f})
	}
	if f.behindBot {
		bot := &flow{name: "bot", span: span{f.from - between(d, time.Minute, 20*time.Minute), f.to + between(d, time.Minute, 10*time.Minute)}}
		w.bot(d, bot, f.endpoint)
		w.flows = append(w.flows, bot)
	}
}

// isEmpty reports whether a gateway counts the response to r as empty.
func isEmpty(r *fleet.Request) bool {
	return len(r.Calls) == 1 && r.Calls[0].Bytes <= len("{}") && r.Endpoint.Method == http.MethodGet && r.Outcome() == fleet.Outcome{Status: http.StatusOK}
}

func served(r *fleet.Request) bool { return r.Node != lost && r.Outcome().Reason == "" && !isEmpty(r) }

// strike lets the faults change r and count their harm. It reports whether r arrives.
func (w *world) strike(faults []*fault, r *fleet.Request) bool {
	if len(faults) == 0 {
		return true
	}
	e, caller, node, failsAnyway := r.Endpoint, r.Caller, w.Nodes[r.Node], !served(r)
	client := caller.Name != "" && r.Refusal.Status == 0
	for _, f := range faults {
		if r.Node == lost || r.At < f.from || !f.hits(r) {
			continue
		}
		if client && failsAnyway {
			f.usual++
		}
		if wasServed := served(r); f.harm(w.rng, r) && wasServed && client {
			f.harmed++
			for _, what := range []any{node, endpointOf(e), caller.Name, r.Outcome().Reason} {
				f.shared[what]++
			}
			for i, b := range e.Backends {
				f.shared[binnacle.BackendID(b.Host)]++
				if r.Outcome().Reason == reason.Incomplete {
					f.shared[r.Calls[i].Failure()]++
				}
			}
		}
	}
	return r.Node != lost
}

// harm changes r, and reports whether it is then not served well. A delay harms if it doubles the
// backend's median, and is at least 200 ms.
func (f *fault) harm(d dice, r *fleet.Request) (harmed bool) {
	level := min(1, float64(r.At-f.from+1)/float64(f.ramp+1))
	if f.delay != nil {
		f.calls(func(c *fleet.Call, b *fleet.Backend) {
			c.Latency = min(c.Latency+time.Duration(level*float64(f.delay(*c))), slowest)
			harmed = harmed || level*float64(f.delay(fleet.Call{Latency: b.Latency})) >= float64(max(b.Latency, 200*time.Millisecond))
		})(r)
		return harmed
	}
	if f.flaps && (r.At-f.from)%flapEach >= flapDown || !d.chance(level*f.share) {
		return false
	}
	f.change(r)
	return !served(r)
}

func endpointOf(e *fleet.Endpoint) api.IncidentEndpoint {
	return api.IncidentEndpoint{Group: fleet.Group, Method: e.Method, Route: e.Route}
}
