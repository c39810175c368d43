//go:build slow

package score

import (
	"cmp"
	"math"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
)

// world is a fleet with all that happens to it. It can be played once.
type world struct {
	*fleet.Fleet // It has spare nodes after those of size.
	size         fleet.Size
	seed         uint64
	begin        time.Time
	length       time.Duration
	rng          dice // of the requests
	// stock leaves out what a stock KrakenD does not send: reasons, consumers, and empty or incomplete responses.
	stock bool
	// staggered lets each node count from a moment of its own, and not from the clock's marks.
	staggered bool
	// history gets all that is exported directly, unless it is nil.
	history *tallytest.Store

	flows    []*flow
	faults   []*fault
	rollouts []*rollout
	steps    []step
	cached   map[*fleet.Endpoint]float64 // the mean share of hits
	clumpy   map[*fleet.Backend]uint64   // the seed of its outages
}

// span is a time since the world began.
type span struct{ from, to time.Duration }

func (s span) near(o span, gap time.Duration) bool { return s.from < o.to+gap && o.from < s.to+gap }

// flow adds harmless requests, or spare nodes.
type flow struct {
	span
	name  string
	rate  float64
	draw  func(at time.Duration) *fleet.Request
	next  time.Duration
	nodes int
}

// rollout is a change of all nodes within its span, or a fault's change that is rolled back at its end.
type rollout struct {
	span
	fault       *fault
	old, target binnacle.Revision
}

// step applies a revision to a node, stops it, or else starts a new worker.
type step struct {
	at       time.Duration
	node     int
	revision binnacle.Revision
	stop     bool
}

type dice struct{ *rand.Rand }

func newDice(seed, stream uint64) dice { return dice{rand.New(rand.NewPCG(seed, stream))} }

func (d dice) chance(p float64) bool { return d.Float64() < p }

// between draws so that each doubling is equally likely.
func between[T ~int64 | ~float64](d dice, low, high T) T {
	return T(float64(low) * math.Pow(float64(high)/float64(low), d.Float64()))
}

// ranked draws from a list that is sorted by traffic, so that busy and rare items both occur.
func ranked[T any](d dice, list []T) T { return list[int(between(d, 1, float64(len(list)+1)))-1] }

func oneOf[T any](d dice, list ...T) T { return list[d.IntN(len(list))] }

// newWorld returns a world with so many faults of some families, or else a healthy one of a length.
// A world with more faults begins as one with fewer does.
func newWorld(seed uint64, size fleet.Size, faults int, of []family, length time.Duration) *world {
	all, d := size, newDice(seed, 10)
	all.Nodes += max(1, size.Nodes/4)
	w := &world{
		Fleet: fleet.New(seed, all), size: size, seed: seed, length: length, rng: newDice(seed, 11),
		cached: map[*fleet.Endpoint]float64{}, clumpy: map[*fleet.Backend]uint64{},
	}
	w.Shift, w.Script = time.Duration(d.Int64N(int64(24*time.Hour))), w.requests
	if size.Office {
		w.Shift = 0 // its days are those of the clock
	}
	for i, b := range w.Backends {
		switch i % 10 {
		case 4:
			w.clumpy[b] = d.Uint64()
		case 5:
			b.Latency = slowBackend
		}
	}
	for _, e := range w.Endpoints {
		if e.Method == http.MethodGet && e.Backends[0].Latency < slowBackend && d.chance(0.2) {
			w.cached[e] = between(d, 0.4, 0.85)
		}
	}
	for node := size.Nodes; node < all.Nodes; node++ {
		w.steps = append(w.steps, step{node: node, stop: true})
	}
	w.planFaults(newDice(seed, 12), faults, of)
	w.planMess()
	w.planRollouts()
	slices.SortStableFunc(w.flows, func(a, b *flow) int { return cmp.Compare(a.from, b.from) })
	slices.SortStableFunc(w.steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return w
}

const slowBackend = 400 * time.Millisecond

var (
	stranger = &fleet.Caller{UserAgent: "Mozilla/5.0", Address: netip.MustParseAddr("203.0.113.20")}
	scraper  = &fleet.Caller{Name: "scraper", UserAgent: "Scrapy/2.11", Address: netip.MustParseAddr("203.0.113.21")}
	batch    = &fleet.Caller{Name: "batch", UserAgent: "Java/21", Address: netip.MustParseAddr("203.0.113.22")}
	noRoute  = fleet.Outcome{Status: http.StatusNotFound, Reason: reason.NoRoute}
)

// planMess draws what harms nobody. Each kind comes about every two hours, by day and by night.
func (w *world) planMess() {
	const s, m = time.Second, time.Minute
	for i, kind := range []struct {
		name              string
		shortest, longest time.Duration
		plan              func(dice, *flow)
	}{
		{"scanner", 20 * s, 20 * m, func(d dice, f *flow) {
			f.rate, f.draw = between(d, 2., 50), func(at time.Duration) *fleet.Request {
				return &fleet.Request{At: at, Caller: stranger, Refusal: noRoute}
			}
		}},
		{"bot", 2 * m, 60 * m, func(d dice, f *flow) { w.bot(d, f, w.login(d)) }},
		{"unknown-key", m, 30 * m, func(d dice, f *flow) {
			w.send(f, between(d, 0.5, 10), w.endpoint(d, protected), stranger, refuse(http.StatusUnauthorized, reason.UnknownKey))
		}},
		{"scraper", 2 * m, 30 * m, func(d dice, f *flow) {
			served, limit := between(d, 0.1, 0.6), refuse(http.StatusTooManyRequests, reason.RateLimit)
			w.send(f, between(d, 2., 20), w.endpoint(d, protected), oneOf(d, scraper, stranger), func(r *fleet.Request) {
				if !w.rng.chance(served) {
					limit(r)
				}
			})
		}},
		{"batch", 3 * m, 45 * m, func(d dice, f *flow) {
			w.send(f, w.size.Rate*between(d, 0.05, 0.5), w.endpoint(d, protected), oneOf(d, batch, ranked(d, w.Callers)), func(*fleet.Request) {})
		}},
		{"burst", 10 * s, 3 * m, func(d dice, f *flow) {
			f.rate, f.draw = w.size.Rate*w.Load(f.from)*between(d, 0.5, 3), func(at time.Duration) *fleet.Request { return w.Draw(w.rng.Rand, at) }
		}},
		{"scaling", 10 * m, 90 * m, func(d dice, f *flow) {
			f.nodes = 1 + d.IntN(len(w.Nodes)-w.size.Nodes)
			for node := w.size.Nodes; node < w.size.Nodes+f.nodes; node++ {
				w.steps = append(w.steps, step{at: f.from - between(d, 5*s, 15*s), node: node}, step{at: f.to + 5*s, node: node, stop: true})
			}
		}},
		{"restarts", 30 * s, 5 * m, func(_ dice, f *flow) { w.roll(f.span, w.size.Nodes, 0) }},
		{"rollout", 5 * s, 5 * m, func(_ dice, f *flow) {
			if !slices.ContainsFunc(w.rollouts, func(r *rollout) bool { return r.near(f.span, m) }) {
				w.rollouts = append(w.rollouts, &rollout{span: f.span})
			}
		}},
		{"prober", m, 30 * m, func(d dice, f *flow) { // tries a credential at every endpoint
			rejected := refuse(http.StatusUnauthorized, oneOf(d, reason.APIKeyInvalid, reason.UnknownKey, reason.APIKeyMissing))
			endpoints := slices.DeleteFunc(slices.Clone(w.Endpoints), func(e *fleet.Endpoint) bool { return !e.Protected })
			f.rate, f.draw = between(d, 0.5, 10), func(at time.Duration) *fleet.Request {
				r := w.WithCalls(w.rng.Rand, &fleet.Request{At: at, Endpoint: oneOf(w.rng, endpoints...), Caller: stranger})
				rejected(r)
				return r
			}
		}},
	} {
		d := newDice(w.seed, 20+uint64(i))
		for at := time.Duration(0); ; {
			if at += m + time.Duration(d.ExpFloat64()*float64(100*m)); at >= w.length {
				break
			}
			f := &flow{name: kind.name, span: span{at, at + between(d, kind.shortest, kind.longest)}}
			kind.plan(d, f)
			w.flows, at = append(w.flows, f), f.to
		}
	}
}

func protected(e *fleet.Endpoint) bool { return e.Protected }

// endpoint draws one that fits, if there is any.
func (w *world) endpoint(d dice, fits func(*fleet.Endpoint) bool) *fleet.Endpoint {
	e := ranked(d, w.Endpoints)
	for try := 0; try < 100 && !fits(e); try++ {
		e = ranked(d, w.Endpoints)
	}
	return e
}

// login draws an endpoint at which the gateway checks credentials, or one at which the backend does.
func (w *world) login(d dice) *fleet.Endpoint {
	return w.endpoint(d, oneOf(d, protected, func(e *fleet.Endpoint) bool { return e.Proxies && !e.Protected }))
}

func (w *world) bot(d dice, f *flow, e *fleet.Endpoint) {
	w.send(f, between(d, 1., 10), e, stranger, unauthorized(e))
}

func (w *world) send(f *flow, rate float64, e *fleet.Endpoint, c *fleet.Caller, change func(*fleet.Request)) {
	f.rate, f.draw = rate, func(at time.Duration) *fleet.Request {
		r := w.WithCalls(w.rng.Rand, &fleet.Request{At: at, Endpoint: e, Caller: c})
		change(r)
		return r
	}
}

// roll gives the first nodes a revision, or else a new worker, one after the other.
func (w *world) roll(s span, nodes int, revision binnacle.Revision) {
	for node := range nodes {
		w.steps = append(w.steps, step{at: s.from + (s.to-s.from)*time.Duration(node)/time.Duration(nodes), node: node, revision: revision})
	}
}

// planRollouts numbers the revisions, and plans their steps.
func (w *world) planRollouts() {
	slices.SortFunc(w.rollouts, func(a, b *rollout) int { return cmp.Compare(a.from, b.from) })
	good := binnacle.Revision(1)
	for i, r := range w.rollouts {
		r.old, r.target = good, binnacle.Revision(i+2)
		if r.fault == nil {
			good = r.target
			w.roll(r.span, len(w.Nodes), good)
			continue
		}
		r.fault.revision = r.target
		for node := range w.Nodes {
			if r.fault.nodes == nil || slices.Contains(r.fault.nodes, node) {
				w.steps = append(w.steps, step{at: r.from, node: node, revision: r.target}, step{at: r.to, node: node, revision: good})
			}
		}
	}
}

// recentRollouts returns what a manager would list, the latest first.
func (w *world) recentRollouts() (list []api.Rollout) {
	now := time.Since(w.begin)
	for _, r := range slices.Backward(w.rollouts) {
		if r.from > now || len(list) == 10 {
			continue
		}
		o := api.Rollout{ID: "r" + r.target.String(), Group: fleet.Group, From: r.old, To: r.target, State: api.RolloutRunning, Started: w.begin.Add(r.from)}
		if r.to <= now {
			o.State, o.Ended = api.RolloutCompleted, w.begin.Add(r.to)
			if r.fault != nil {
				o.State = api.RolloutAborted
			}
		}
		list = append(list, o)
	}
	return list
}

// requests yields all traffic in order of time, without end.
func (w *world) requests(yield func(*fleet.Request) bool) {
	var flows []*flow
	var faults []*fault
	comingFlows, comingFaults, nodes := w.flows, w.faults, 0
	emit := func(r *fleet.Request) bool {
		r.Node = w.rng.IntN(nodes)
		w.roughen(r)
		return !w.strike(faults, r) || yield(r)
	}
	for r := range w.Requests() {
		for ; len(comingFlows) > 0 && comingFlows[0].from <= r.At; comingFlows = comingFlows[1:] {
			comingFlows[0].next, flows = r.At, append(flows, comingFlows[0])
		}
		for ; len(comingFaults) > 0 && comingFaults[0].from <= r.At; comingFaults = comingFaults[1:] {
			faults = append(faults, comingFaults[0])
		}
		flows = slices.DeleteFunc(flows, func(f *flow) bool { return f.to <= r.At })
		faults = slices.DeleteFunc(faults, func(f *fault) bool { return f.to <= r.At })
		nodes = w.size.Nodes
		for _, f := range flows {
			nodes += f.nodes
		}
		for f := firstDue(flows, r.At); f != nil; f = firstDue(flows, r.At) {
			if !emit(f.draw(f.next)) {
				return
			}
			f.next += time.Duration(w.rng.ExpFloat64() / f.rate * 1e9)
		}
		if !emit(r) {
			return
		}
	}
}

func firstDue(flows []*flow, before time.Duration) (first *flow) {
	for _, f := range flows {
		if f.rate > 0 && f.next < before {
			first, before = f, f.next
		}
	}
	return first
}

// roughen adds what is always there: backends that are down for two seconds in a hundred, a heavy
// tail, and caches whose share of hits drifts and which start cold once an hour.
func (w *world) roughen(r *fleet.Request) {
	for i := range r.Calls {
		c := &r.Calls[i]
		if seed, ok := w.clumpy[r.Endpoint.Backends[i]]; ok && rand.NewPCG(seed, uint64(r.At/(2*time.Second))).Uint64()%50 == 0 {
			c.Status = http.StatusServiceUnavailable
		}
		if hits, ok := w.cached[r.Endpoint]; ok && w.rng.chance((hits+0.1*math.Sin(r.At.Minutes()/3))*min(1, ((r.At+w.Shift)%time.Hour).Seconds()/20)) {
			c.Latency = time.Millisecond + c.Latency/50
		} else if w.rng.chance(0.005) {
			c.Latency = min(10*c.Latency, slowest)
		}
	}
}
