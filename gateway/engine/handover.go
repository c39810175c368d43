package engine

import (
	"time"

	"github.com/luraproject/lura/v2/config"
)

// Yield gives up what a successor needs while this engine finishes its requests, which
// can take long. Async agents stop consuming, and the port of auth/revoker closes.
func (e *Engine) Yield() {
	g := e.acquire()
	if g == nil {
		return
	}
	defer g.release()
	g.end()
	if g.revoker != nil {
		g.revoker.stopServing()
	}
}

// LongestTimeout returns the longest endpoint timeout of all configurations that the
// engine has served. Requests of earlier ones may still be in flight.
func (e *Engine) LongestTimeout() time.Duration { return time.Duration(e.longestTimeout.Load()) }

// noteTimeouts raises LongestTimeout to the timeouts of cfg. The caller holds e.mu.
func (e *Engine) noteTimeouts(cfg *config.ServiceConfig) {
	longest := e.LongestTimeout()
	for _, endpoint := range cfg.Endpoints {
		longest = max(longest, endpoint.Timeout)
	}
	e.longestTimeout.Store(int64(longest))
}
