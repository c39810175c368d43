package engine

import (
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wsproxy"
)

// parallelRechecks keeps scripts and key providers that are slow from holding up all others.
const parallelRechecks = 32

// revocationCheck returns the function that reports whether a credential of a handshake has
// been revoked, or a key removed.
func revocationCheck(env *module.Env) func(*request.Handshake) bool {
	var checks []func(any, time.Time) bool
	for auth := range table.Auths {
		if auth.Revoked != nil {
			checks = append(checks, auth.Revoked(env))
		}
	}
	return func(h *request.Handshake) bool {
		for _, isRevoked := range checks {
			if slices.ContainsFunc(h.Credentials, func(c any) bool { return isRevoked(c, h.At) }) {
				return true
			}
		}
		return false
	}
}

// closeRevoked closes the WebSockets whose credentials are revoked.
func (e *Engine) closeRevoked() {
	g := e.acquire()
	if g == nil {
		return
	}
	defer g.release()
	for _, s := range e.sockets.Sessions() {
		if g.revoked(s.Admission().(*request.LastHandshake).Load()) {
			s.Expel(wsproxy.Revoked)
		}
	}
}

// recheckSockets closes the WebSockets of earlier generations that the current one would refuse.
func (e *Engine) recheckSockets() {
	e.rechecking.Lock()
	defer e.rechecking.Unlock()
	g := e.acquire()
	if g == nil {
		return
	}
	defer g.release()
	entry := g.router
	if g.cors != nil {
		entry = g.cors(entry)
	}
	var rechecks errgroup.Group
	rechecks.SetLimit(parallelRechecks)
	for _, s := range e.sockets.Sessions() {
		last := s.Admission().(*request.LastHandshake)
		if last.Load().Generation == g.active {
			continue
		}
		rechecks.Go(func() error {
			h, ok := last.Load().Recheck(g.active, entry)
			if g.active.Err() != nil { // its successor decides
				return nil
			}
			last.Store(h)
			if g.revoked(h) {
				s.Expel(wsproxy.Revoked)
			} else if !ok {
				s.Expel(wsproxy.Denied)
			}
			return nil
		})
	}
	_ = rechecks.Wait() // none fails
}
