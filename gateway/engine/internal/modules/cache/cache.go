// Package cache is the module of qos/http-cache, which stores the responses of a backend. Package
// httpcache has the rules and the store.
package cache

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/discovery"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/httpcache"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "qos/http-cache", Library: "github.com/devopsfaith/krakend-httpcache", Levels: module.AtBackend, Shape: shape{},
		Note:    "follows the rules of RFC 9111 for shared caches, so it stores no private or truncated responses, unlike in KrakenD. `max_size` (64 MiB by default) and `max_items` each work alone",
		Preview: module.Stateful, Traits: module.NoWebSocket,
		Help: map[string]string{
			"max_items": "The maximum number of cached responses.",
			"max_size":  "The maximum size of the cache in bytes.",
			"shared":    "Uses one cache with the other backends that set this.",
		},
	}},
	Setup: sizeSharedCache,
	Steps: []module.Step{{Phase: module.Cache, Transport: cached}},
}

// defaultCacheSize is max_size of a cache that sets none.
const defaultCacheSize = 64 << 20

// cached puts the backend's qos/http-cache, if any, in front of next.
func cached(env *module.Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	var c shape
	if _, ok := env.Read(remote, "qos/http-cache", &c); !ok {
		return next
	}
	cache := env.Memory.SharedCache
	all := module.Once(env, sharedLimits)
	if c.Shared {
		all.MaxSize, all.MaxItems = max(all.MaxSize, c.MaxSize), max(all.MaxItems, c.MaxItems)
	} else {
		cache = module.Keep(env, func() (*httpcache.Cache, func()) {
			cache := env.Memory.Caches.NewCache()
			return cache, func() { cache.Resize(0, 0) }
		}, env.BackendPlace(remote), env.CallSettings(remote))
		env.OnServe(func() { c.applyTo(cache) })
	}
	t := &httpcache.Transport{
		Cache: cache, Next: next, Names: slices.Sorted(slices.Values(remote.Host)), Personal: personalHeaders(env, remote),
		Identity:    module.Identity(env.With(remote.ExtraConfig, module.SignsCalls), env.Config.ClientTLS),
		Conditional: remote.Encoding == encoding.NOOP,
	}
	if remote.SD == "dns" {
		t.Hosts = discovery.Hosts(env, remote).Hosts
	}
	return t
}

func (c shape) applyTo(cache *httpcache.Cache) {
	cache.Resize(routerblock.LimitOr(c.MaxSize, defaultCacheSize), routerblock.LimitOr(c.MaxItems, 0))
}

// impersonalHeaders select a form of a response, or differ for each request. They name no caller.
var impersonalHeaders = []string{
	"Accept", "Accept-Encoding", "Accept-Language", "Cache-Control", "Content-Length", "If-Modified-Since", "If-None-Match", "Pragma", "Referer",
	"Traceparent", "Tracestate", "User-Agent", "X-Forwarded-For", "X-Forwarded-Via", "X-Krakend-Id", "X-Request-Id",
}

// personalHeaders returns a function that reports whether a header can tell a backend who is
// calling, without the backend knowing that a cache has seen it.
func personalHeaders(env *module.Env, remote *config.Backend) func(name string) bool {
	names := []string{"Proxy-Authorization", "X-Forwarded-Host"}
	e := cmp.Or(env.EndpointOf(remote), new(config.EndpointConfig)) // an async agent has none
	blocks := []config.ExtraConfig{env.Config.ExtraConfig, e.ExtraConfig, remote.ExtraConfig}
	for auth := range env.Table.Auths {
		if auth.Personal != nil {
			names = append(names, auth.Personal(env, e)...)
		}
	}
	for i, name := range names {
		names[i] = http.CanonicalHeaderKey(name)
	}
	// Scripts and modifiers can add any header.
	modified := slices.ContainsFunc(blocks, func(extra config.ExtraConfig) bool {
		return env.Table.Has(extra, module.AnyLevel, module.AddsHeaders)
	})
	return func(name string) bool {
		name = http.CanonicalHeaderKey(name)
		return slices.Contains(names, name) || modified && !slices.Contains(impersonalHeaders, name)
	}
}

type shape struct {
	Shared   bool   `json:"shared"`
	MaxSize  uint64 `json:"max_size"`
	MaxItems uint64 `json:"max_items"`
}

// sharedLimits returns the highest limits of the caches that say shared.
func sharedLimits(*module.Env) *shape { return new(shape) }

func sizeSharedCache(env *module.Env) {
	env.OnServe(func() { module.Once(env, sharedLimits).applyTo(env.Memory.SharedCache) })
}
