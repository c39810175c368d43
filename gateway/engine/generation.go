package engine

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/quota"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
)

// generation is one built configuration. It counts who uses it: the engine
// while it is current, and each request from its first to its last byte. The
// last one out releases it.
type generation struct {
	ref      api.RevisionRef
	applied  time.Time
	settings ServerSettings
	limits   routerblock.Limits
	// scope is nil when telemetry is off.
	scope *telemetry.Scope
	// sampleRatio is that of the configuration; negative when it has none.
	sampleRatio float64
	warnings    []string
	// Without a list of proxies, either trustsEveryPeer is set or proxyWatch is.
	trustsEveryPeer bool
	proxyWatch      *proxyWatch
	// router serves the endpoints; outer wraps it in what comes before routing.
	router http.Handler
	outer  func(http.Handler) http.Handler
	// cors is the part of outer that checks origins, or nil.
	cors func(http.Handler) http.Handler
	// revoked reports whether a credential of an open WebSocket is no longer good.
	revoked func(*request.Handshake) bool
	// health holds the paths of the health page.
	health []string
	// groupLimits are the limits that need a share.
	groupLimits []api.GroupLimit
	// quotas is nil without any.
	quotas *quota.Ledger
	// sampler is nil unless a preview runs; Engine.entry guards it. observed says the same to requests.
	sampler  *preview.Sampler
	observed atomic.Bool
	// probes is empty except in a preview.
	probes []preview.Probe
	// serverCerts are those of tls, and clientCerts those of client_tls.
	serverCerts, clientCerts certificates
	// hostStates lists the hosts of the backends that have a pool.
	hostStates func() []telemetry.HostState
	// agents work from the swap on until the next, by name.
	agents map[string]module.Agent
	// active ends, by end, when another generation or process takes over.
	active context.Context
	end    context.CancelFunc

	refs     atomic.Int64 // begins at 1, for whoever built it; 0 is final
	yielders []func()     // run by Engine.Yield
	starters []func()     // run first to last
	closers  []func()     // run last to first
	released chan struct{}
}

func newGeneration() *generation {
	g := &generation{sampleRatio: -1, agents: map[string]module.Agent{}, released: make(chan struct{})}
	g.active, g.end = context.WithCancel(context.Background())
	g.refs.Store(1)
	return g
}

// OnRelease registers the cleanup of a resource that the build acquired.
func (g *generation) OnRelease(f func()) { g.closers = append(g.closers, f) }

// OnServe registers what happens just before the first request. It does not run if the
// build fails.
func (g *generation) OnServe(f func()) { g.starters = append(g.starters, f) }

// OnYield implements module.Generation.
func (g *generation) OnYield(f func()) { g.yielders = append(g.yielders, f) }

// Active implements module.Generation.
func (g *generation) Active() context.Context { return g.active }

// AddAgent implements module.Generation.
func (g *generation) AddAgent(name string, a module.Agent) { g.agents[name] = a }

// NoteIgnored implements module.Generation.
func (g *generation) NoteIgnored(name string) { g.warnings = append(g.warnings, name) }

// AddGroupLimit implements module.Generation.
func (g *generation) AddGroupLimit(l api.GroupLimit) int {
	g.groupLimits = append(g.groupLimits, l)
	return len(g.groupLimits)
}

// acquire counts one more user; false when g is already released.
func (g *generation) acquire() bool {
	for {
		n := g.refs.Load()
		if n == 0 {
			return false
		}
		if g.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// handler returns the request chain: the middleware before routing, the limit if there
// is one, and the endpoints.
func (g *generation) handler(l *limiter) http.Handler {
	h := g.router
	if l != nil {
		h = l.handler(g.health, h)
	}
	return sampled(g.sampler, g.outer(h))
}

// begin runs what OnServe has registered and starts the agents, once. Each agent is a user
// until it has finished.
func (g *generation) begin() {
	for _, f := range g.starters {
		f()
	}
	g.starters = nil
	for _, a := range g.agents {
		g.acquire()
		go func() {
			defer g.release()
			a.Run(g.active)
		}()
	}
}

// retire ends the generation and releases the reference held by the caller of begin.
func (g *generation) retire() {
	g.end()
	g.release()
}

func (g *generation) release() {
	switch n := g.refs.Add(-1); {
	case n > 0:
		return
	case n < 0:
		panic("BUG: generation released twice")
	}
	for _, f := range slices.Backward(g.closers) {
		f()
	}
	close(g.released)
}

// serving is a generation with the handler that was chosen when it became current.
type serving struct {
	*generation
	entry http.Handler
}

// agentTimes says, for the health page, which agents are connected.
func (g *generation) agentTimes() map[string]string {
	times := map[string]string{}
	for name, a := range g.agents {
		if a.Connected() {
			times[name] = time.Now().String()
		}
	}
	return times
}
