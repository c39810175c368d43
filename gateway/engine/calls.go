package engine

import (
	"context"
	"maps"
	"slices"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/sd"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/callrules"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/failover"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/pitfalls"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
)

// This file connects package urlpattern to the path of a request. It takes the place of Lura's
// request builder, which inserts values as text.

// unfilledKey leads from the context of a call to its urlpattern.Call.Unfilled, if it has any.
type unfilledKey struct{}

// buildingCalls gives each call its method, its host and its URL.
func (b *builder) buildingCalls(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	pattern, options := env.Pattern(remote), b.callOptions(remote)
	calls := urlpattern.NewBuilder(pattern, options)
	pitfalls.AdviseOnPattern(env, remote, calls, options)

	hosts := sd.NewBalancer(failover.Hosts(env, remote))
	typed := options.Scripted || pattern.Uses(urlpattern.Claim) || pattern.Uses(urlpattern.Response)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		values := urlpattern.Values{Params: r.Params, Query: r.Query}
		if typed {
			values.Types = request.Types(ctx)
		}
		call, err := calls.Build(values)
		if err != nil {
			return nil, err
		}
		host, err := hosts.Host()
		if err != nil {
			return nil, err
		}
		r.Method, r.Path, r.Query = remote.Method, call.Target, call.Query
		r.URL, err = call.URL(host)
		if err != nil {
			return nil, failure.Mark(reason.BadRequest, err)
		}
		if call.Unfilled != nil {
			ctx = context.WithValue(ctx, unfilledKey{}, call.Unfilled)
		}
		return next(ctx, r)
	}
}

func (b *builder) callOptions(remote *config.Backend) urlpattern.Options {
	e := b.EndpointOf(remote)
	if e == nil { // the backend of an async agent
		return urlpattern.Options{}
	}
	o := callrules.Options(e)
	o.Parallel = proxyblock.CallsInParallel(e)
	o.Scripted = b.Applies(e, module.RunsScripts)
	o.ConfineParameters = b.router.DisablePathDecoding && b.Applies(e, module.ReadsPath)
	for _, extra := range []config.ExtraConfig{e.ExtraConfig, remote.ExtraConfig} {
		for n := range table.Blocks(extra, module.AnyLevel) {
			o.JudgedParameters = o.JudgedParameters || n.Is(module.ReadsPath) && n.Is(module.Restricts)
		}
	}
	return o
}

// refusingUnfilled fails a call with a placeholder that neither the builder nor a script has filled in.
func refusingUnfilled(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	if len(env.Pattern(remote).Placeholders) == 0 {
		return next
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		unfilled, _ := ctx.Value(unfilledKey{}).([]*urlpattern.Error)
		for _, err := range unfilled {
			if r.URL == nil || err.RemainsIn(r.URL) { // a script can set an invalid URL
				return nil, err
			}
		}
		return next(ctx, r)
	}
}

// refusingConflicts fails the whole request if its query conflicts with one of several calls. Lura
// would respond with the other parts. That stays so if a condition may leave a call out.
func refusingConflicts(_ *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
	conditional := func(remote *config.Backend) bool {
		return table.Has(remote.ExtraConfig, module.AtBackend, module.Restricts)
	}
	if len(e.Backend) == 1 || slices.ContainsFunc(e.Backend, conditional) {
		return next
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := next(ctx, r)
		if merged, ok := err.(interface{ Errors() []error }); ok {
			if i := slices.IndexFunc(merged.Errors(), urlpattern.IsConflict); i >= 0 {
				return nil, merged.Errors()[i]
			}
		}
		return resp, err
	}
}

// filtering applies the input_query_strings and input_headers of a backend.
func filtering(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	return proxy.NewFilterQueryStringsMiddleware(env.Lura, remote)(proxy.NewFilterHeadersMiddleware(env.Lura, remote)(next))
}

// callingConcurrently applies concurrent_calls.
func callingConcurrently(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	if remote.ConcurrentCalls <= 1 {
		return next
	}
	concurrent := proxy.NewConcurrentMiddlewareWithLogger(env.Lura, remote)(next)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		// A slower call may still be reading its request when a sequence changes r for the next backend.
		own := *r
		own.Params = maps.Clone(r.Params)
		return concurrent(ctx, &own)
	}
}
