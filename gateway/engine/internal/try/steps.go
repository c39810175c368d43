package try

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// This file has the steps by which an exchange follows its request. Only isolated builds have them.

// Matched is the first filter of an endpoint.
func Matched(_ *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	return func(c *gin.Context) {
		x := exchangeOf(c.Request.Context())
		x.update(func() { x.endpoint = e })
	}
}

// Confined is the first step of an endpoint's proxy. It stops a request whose backends cannot be isolated.
func Confined(_ *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if x := exchangeOf(ctx); x != nil {
			if err := x.obstacle(e); err != nil {
				x.Skip(err.Error())
				return nil, err
			}
		}
		return next(ctx, r)
	}
}

// Signed is a transport behind those that add credentials. A backend may repeat an access token, so it is masked.
func Signed(env *module.Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	if !env.Table.Has(remote.ExtraConfig, module.AtBackend, module.SignsCalls) {
		return next
	}
	return signedTransport{remote, next}
}

type signedTransport struct {
	remote *config.Backend
	next   http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t signedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	x, value := exchangeOf(req.Context()), req.Header.Get("Authorization")
	x.update(func() {
		for _, c := range x.calls {
			if c.remote == t.remote && value != c.request.header.Get("Authorization") {
				c.request.header.Set("Authorization", value)
				x.masks[secretIn(value)] = redact.Redacted
			}
		}
	})
	return t.next.RoundTrip(req)
}

// secretIn returns a credential without its scheme.
func secretIn(value string) string {
	if scheme, rest, _ := strings.Cut(value, " "); slices.Contains([]string{"bearer", "basic", "token"}, strings.ToLower(scheme)) && rest != "" {
		return rest
	}
	return value
}

// Watched returns modules whose steps tell an exchange whether they have let its request pass.
func Watched(modules []module.Module) []module.Module {
	modules = slices.Clone(modules)
	for i, m := range modules {
		modules[i].Steps = nil
		for _, s := range m.Steps {
			modules[i].Steps = append(modules[i].Steps, watched(m, s))
		}
	}
	return modules
}

// watched wraps a step of m. Among the handlers, a check counts as refused until the request has left it.
func watched(m module.Module, s module.Step) module.Step {
	out := s
	switch {
	case s.Router != nil:
		out.Router = func(env *module.Env, r *gin.Engine) {
			c := checkOf(env, m, nil, false)
			r.Use(c.handler(api.CheckRefused))
			s.Router(env, r)
			r.Use(c.handler(api.CheckPassed))
		}
	case s.Filter != nil:
		out.Filter = func(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
			c, filter := checkOf(env, m, e, false), s.Filter(env, e)
			if filter == nil {
				return nil
			}
			return func(gc *gin.Context) {
				c.note(gc.Request.Context(), api.CheckPassed)
				before := exchangeOf(gc.Request.Context()).countChecks()
				filter(gc)
				if gc.IsAborted() && exchangeOf(gc.Request.Context()).countChecks() == before { // else it has run later ones
					c.note(gc.Request.Context(), api.CheckRefused)
				}
			}
		}
	case s.Handler != nil:
		out.Handler = func(env *module.Env, e *config.EndpointConfig, next gin.HandlerFunc) gin.HandlerFunc {
			c := checkOf(env, m, e, false)
			return c.before(api.CheckRefused, s.Handler(env, e, c.before(api.CheckPassed, next)))
		}
	case s.Proxy != nil:
		out.Proxy = func(env *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
			return checkOf(env, m, e, true).around(e.Backend[0], next, func(next proxy.Proxy) proxy.Proxy { return s.Proxy(env, e, next) })
		}
	case s.Backend != nil:
		out.Backend = func(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
			return checkOf(env, m, remote, true).around(remote, next, func(next proxy.Proxy) proxy.Proxy { return s.Backend(env, remote, next) })
		}
	}
	return out
}

// check is a block that can refuse a request. A nil one notes nothing.
type check api.TryCheck

// checkOf returns the block of owner for which a step of m works. A module with two namespaces at
// one level lists that of its handler before that of its proxy.
func checkOf(env *module.Env, m module.Module, owner any, isProxy bool) (c *check) {
	for _, n := range m.Namespaces {
		if n.Levels&levelOf(owner) == 0 || !n.Is(module.Guards) {
			continue
		}
		c = nil
		if _, path, ok := env.Block(owner, n.Name); ok {
			c = &check{Name: n.Name, Place: api.Place{Path: path}}
		}
		if !isProxy {
			break
		}
	}
	return c
}

func (c *check) note(ctx context.Context, outcome string) {
	x := exchangeOf(ctx)
	if c != nil {
		x.update(func() { x.noteCheck(api.TryCheck{Name: c.Name, Place: c.Place, Outcome: outcome}) })
	}
}

func (x *exchange) noteCheck(c api.TryCheck) {
	if i := slices.IndexFunc(x.checks, func(have api.TryCheck) bool { return have.Path == c.Path }); i >= 0 {
		x.checks[i] = c
		return
	}
	x.checks = append(x.checks, c)
}

func (x *exchange) countChecks() (n int) {
	x.update(func() { n = len(x.checks) + len(x.calls) })
	return n
}

func (c *check) handler(outcome string) gin.HandlerFunc {
	return func(gc *gin.Context) { c.note(gc.Request.Context(), outcome) }
}

func (c *check) before(outcome string, next gin.HandlerFunc) gin.HandlerFunc {
	if c == nil {
		return next
	}
	return func(gc *gin.Context) {
		c.note(gc.Request.Context(), outcome)
		next(gc)
	}
}

// around also notes a refusal of the response: an error that did not come from next. remote is
// a backend behind the check.
func (c *check) around(remote *config.Backend, next proxy.Proxy, step func(proxy.Proxy) proxy.Proxy) proxy.Proxy {
	if c == nil {
		return step(next)
	}
	checked := step(func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := next(ctx, r)
		if failed, ok := ctx.Value(c).(*atomic.Bool); ok {
			failed.Store(err != nil)
		}
		return resp, err
	})
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		var failedBehind atomic.Bool
		c.note(ctx, api.CheckPassed)
		seen := &call{remote: remote, url: &url.URL{RawQuery: r.Query.Encode()}, request: message{header: headerOf(r.Headers, "")}}
		resp, err := checked(context.WithValue(ctx, c, &failedBehind), r)
		x := exchangeOf(ctx)
		if err != nil && !failedBehind.Load() {
			x.update(func() {
				x.noteCheck(api.TryCheck{Name: c.Name, Place: c.Place, Outcome: api.CheckRefused, Detail: err.Error()})
				x.refused = append(x.refused, seen)
			})
		}
		return resp, err
	}
}

// Stateless is the handler in the place of limits and quotas. It runs what of them needs no state.
func (g *Gateway) Stateless(env *module.Env, e *config.EndpointConfig, next gin.HandlerFunc) gin.HandlerFunc {
	for _, b := range g.blocks(func(n *module.Namespace) bool { return n.Stateless != nil }, nil, e) {
		passes, inner := b.Stateless(env, b.path, g.File.At(b.path)), next
		if passes == nil {
			continue
		}
		next = func(c *gin.Context) {
			if ctx := c.Request.Context(); exchangeOf(ctx) == nil || passes(c) {
				inner(c)
			} else {
				(&check{Name: b.Name, Place: api.Place{Path: b.path}}).note(ctx, api.CheckRefused)
			}
		}
	}
	return next
}
