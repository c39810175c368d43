package engine

import (
	"fmt"
	"time"

	"github.com/gin-gonic/gin"
	ratelimit "github.com/krakend/krakend-ratelimit/v3"
	limitproxy "github.com/krakend/krakend-ratelimit/v3/proxy"
	limitrouter "github.com/krakend/krakend-ratelimit/v3/router"
	limitgin "github.com/krakend/krakend-ratelimit/v3/router/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
)

// routerLimit wraps next in the rate limits of endpoints. It does what the
// module's handler factory does, with bounded stores that last while their
// settings do. A strategy that does not exist is a fault; the
// module skips the limit.
func (b *builder) routerLimit(at string, next luragin.HandlerFactory) luragin.HandlerFactory {
	return func(e *config.EndpointConfig, p proxy.Proxy) gin.HandlerFunc {
		h := next(e, p)
		c, err := limitrouter.ConfigGetter(e.ExtraConfig)
		if err != nil { // none; its shape is checked
			return h
		}
		path := b.blockPath(at, byName["qos/ratelimit/router"])
		b.every(path, e.ExtraConfig[limitrouter.Namespace])
		if c.MaxRate > 0 {
			size := capacity(c.Capacity, c.MaxRate)
			h = limitgin.NewEndpointRateLimiterMw(keep(b, func() (*ratelimit.TokenBucket, func()) {
				return ratelimit.NewTokenBucket(c.MaxRate, size), nil
			}, endpointPlace(e), c.MaxRate, size))(h)
		}
		if c.ClientMaxRate <= 0 || c.Strategy == "" { // the survey warns of a missing strategy
			return h
		}
		extract, err := limitgin.TokenExtractorFromCfg(c)
		if err != nil {
			b.fault(path, "strategy %q is not known; use ip, header or param", c.Strategy)
			return h
		}
		size := capacity(c.ClientCapacity, c.ClientMaxRate)
		store := keep(b, func() (*clientBuckets, func()) {
			store := b.memory.buckets.newStore(c.ClientMaxRate, size, c.TTL)
			return store, store.close
		}, endpointPlace(e), c.ClientMaxRate, size, c.Strategy, c.Key)
		return limitgin.NewTokenLimiterMw(extract, store.of)(h)
	}
}

// capacity returns a bucket's capacity: the configured value, or else the requests of
// one second.
func capacity(configured uint64, rate float64) uint64 {
	if configured > 0 {
		return configured
	}
	return max(1, uint64(rate))
}

// every refuses a period that does not parse: the modules take it for 1 s.
func (b *builder) every(path string, block any) {
	m, _ := block.(map[string]any)
	s, ok := m["every"].(string)
	if !ok {
		return
	}
	if d, err := time.ParseDuration(s); err != nil || d <= 0 {
		b.fault(path+"/every", "%q is not a duration such as 1s, 1m or 24h", s)
	}
}

// backendLimits wraps next in the rate limit and, around it, the circuit
// breaker of a backend.
func (b *builder) backendLimits(next proxy.BackendFactory) proxy.BackendFactory {
	return func(remote *config.Backend) proxy.Proxy {
		path := b.blockPath(b.backendPaths[remote], byName["qos/ratelimit/proxy"])
		b.every(path, remote.ExtraConfig[limitproxy.Namespace])
		p := next(remote)
		if c, err := limitproxy.ConfigGetter(remote.ExtraConfig); err == nil { // its shape is checked
			p = keep(b, func() (proxy.Middleware, func()) {
				return limitproxy.NewMiddleware(b.lura, remote), nil
			}, b.backendPlace(remote), fmt.Sprint(c))(p)
		}
		return b.withBreaker(remote, p)
	}
}
