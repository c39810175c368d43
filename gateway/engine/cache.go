package engine

import (
	"encoding/json"
	"net/http"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/httpcache"
)

// defaultCacheSize is max_size of a cache that sets none.
const defaultCacheSize = 64 << 20

// cached puts the backend's qos/http-cache, if any, in front of next.
func (b *builder) cached(remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	block, ok := remote.ExtraConfig[byName["qos/http-cache"].key()]
	var c cacheShape
	if !ok || b.candidate || remarshal(block, &c) != nil { // noted with its shape
		return next
	}
	cache := b.memory.sharedCache
	if all := &b.gen.sharedCache; c.Shared {
		all.MaxSize, all.MaxItems = max(all.MaxSize, c.MaxSize), max(all.MaxItems, c.MaxItems)
	} else {
		cache = keep(b, func() (*httpcache.Cache, func()) {
			cache := b.memory.caches.NewCache()
			return cache, func() { cache.Resize(0, 0) }
		}, b.backendPlace(remote), b.requestSettings(remote))
		b.gen.onServe(func() { c.applyTo(cache) })
	}
	credentials, _ := json.Marshal(remote.ExtraConfig[byName["auth/client-credentials"].key()]) // it was read from JSON
	return &httpcache.Transport{Cache: cache, Next: next, Identity: string(credentials)}
}

func (c cacheShape) applyTo(cache *httpcache.Cache) {
	cache.Resize(limitOr(c.MaxSize, defaultCacheSize), limitOr(c.MaxItems, 0))
}
