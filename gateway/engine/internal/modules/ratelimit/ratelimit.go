// Package ratelimit is the module of the qos/ratelimit blocks, which limit requests on one node, by
// shares of the rate of a group, or exactly on Redis.
package ratelimit

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/gin-gonic/gin"
	ratelimit "github.com/krakend/krakend-ratelimit/v3"
	limitproxy "github.com/krakend/krakend-ratelimit/v3/proxy"
	limitrouter "github.com/krakend/krakend-ratelimit/v3/router"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/redislimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "qos/ratelimit/router", Library: limitrouter.Namespace, Aliases: []string{"github.com/devopsfaith/krakend-ratelimit/juju/router"},
		Levels: module.AtEndpoint, Shape: endpointLimitShape{}, Exact: true,
		Note:    "`client_capacity` defaults to `client_max_rate`, as KrakenD documents. Buckets [survive a swap](#what-a-swap-keeps). As in KrakenD, a bucket is refilled only when it is empty, so a client can burst to twice its capacity after a pause. The number of clients is bounded, and `num_shards`, `cleanup_period` and `cleanup_threads` are not needed. `@scope` makes `max_rate` [the rate of the whole group](rate-limits.md#shares-of-a-groups-rate)",
		Preview: module.Stateful, Traits: module.Fast,
		Check: limitPitfalls(nsRouterLimit), Own: []module.Key{scopeKey, prefixKey},
		Help: map[string]string{
			"max_rate":        "Maximum requests per period on each node, for all clients together. Excess requests get 503.",
			"client_max_rate": "Maximum requests per period on each node, for each client. Excess requests get 429.",
			"every":           "The period of both rates, such as 1m. The default is a second.",
			"capacity":        "The burst size for all clients together.",
			"client_capacity": "The burst size for each client.",
			"strategy":        "How clients are identified: ip, header, param or consumer.",
			"key":             "The header or path parameter that identifies the client.",
		},
	}, {
		Name: "qos/ratelimit/proxy", Library: limitproxy.Namespace, Aliases: []string{"github.com/devopsfaith/krakend-ratelimit/juju/proxy"},
		Levels: module.AtBackend, Shape: proxyLimitShape{}, Exact: true,
		Note:    "the bucket [survives a swap](#what-a-swap-keeps). `@scope` works as in `qos/ratelimit/router`",
		Preview: module.Stateful, Traits: module.Fast,
		Check: limitPitfalls(nsProxyLimit), Own: []module.Key{scopeKey},
		Help: map[string]string{
			"max_rate": "Maximum calls to this backend per period on each node.",
		},
	}, {
		Name: "qos/ratelimit/service", Levels: module.AtService, Enterprise: true, Shape: routerLimitShape{}, Exact: true,
		Note:    "the keys of `qos/ratelimit/router`, for all endpoints of one node together",
		Preview: module.Stateful,
		Check:   limitPitfalls(nsServiceLimit), Own: []module.Key{prefixKey},
		Help: map[string]string{
			"max_rate":        "Maximum requests per period on each node, across all endpoints. Excess requests get 503.",
			"client_max_rate": "Maximum requests per period on each node, for each client across all endpoints. Excess requests get 429.",
		},
	}, {
		Name: "qos/ratelimit/router/redis", Levels: module.AtEndpoint, Enterprise: true, Shape: redisLimitShape{}, FaultUnlessStored: true,
		Note:    "[exact limits for all nodes](rate-limits.md#exact-limits-on-redis)",
		Preview: module.Stateful, Traits: module.Fast,
		Check: limitPitfalls(nsRouterRedis), Own: []module.Key{prefixKey}, Help: redisHelp,
	}, {
		Name: "qos/ratelimit/service/redis", Levels: module.AtService, Enterprise: true, Shape: redisLimitShape{}, FaultUnlessStored: true,
		Note:    "like `qos/ratelimit/router/redis`, for all endpoints together",
		Preview: module.Stateful,
		Check:   limitPitfalls(nsServiceRedis), Own: []module.Key{prefixKey}, Help: redisHelp,
	}, {
		Name: nsTiered, Levels: module.AtService | module.AtEndpoint, Enterprise: true, Shape: tieredShape[routerLimitShape, redisLimitShape]{}, Exact: true,
		Note:    "[limits for each tier](quotas.md#rate-limits-by-tier). A request that matches no tier has none",
		Preview: module.Stateful, Traits: module.Fast | module.LimitsTiers, Check: tieredPitfalls,
		Help: map[string]string{
			"tier_key": "The header that holds the tier. Fill it by propagate_claims or propagate_role.",
			"tiers":    "The first tier that matches applies its ratelimit and ratelimit_redis.",
		},
	}, {
		Name: "redis", Levels: module.AtService, Enterprise: true, Shape: redislimit.Config{}, FaultUnlessStored: true,
		Unread:  []module.Unread{module.Ignore("calls to Redis have no spans or metrics of their own", "opentelemetry")},
		Note:    "[pools and clusters](rate-limits.md#connections) for rate limits and quotas",
		Preview: module.Stateful, Unused: redisUnused, Secrets: []string{"password"},
		Own: []module.Key{
			{Name: "@timeout", Help: "How long a request waits for this Redis.", In: []string{"connection_pools", "clusters"}},
			{Name: "@namespace", Help: "Replaces the cluster and group in keys. Gateways with the same value share their limits.", In: []string{"connection_pools", "clusters"}},
		},
	}},
	Setup: func(env *module.Env) {
		module.Once(env, serviceLimits)
		module.Once(env, serviceTiers)
	},
	Steps: []module.Step{
		{Phase: module.Limit, Handler: routerLimit},
		{Phase: module.ShareBackend, Backend: backendShare},
		{Phase: module.LimitBackend, Backend: limitBackend},
	},
	Reason: reasonOf,
}

const (
	nsRouterLimit  = "qos/ratelimit/router"
	nsProxyLimit   = "qos/ratelimit/proxy"
	nsServiceLimit = "qos/ratelimit/service"
	// servicePlace names the service as the owner of a limit. No endpoint has this place.
	servicePlace = "service"
)

// limitStep reports whether a request is within one limit. If not, it has responded.
type limitStep func(*gin.Context) bool

// refuse responds to a request over a limit, and returns false.
func refuse(c *gin.Context, status int, err error) bool {
	if r := failure.Of(err); r != "" {
		request.Fail(c, r, err)
	}
	_ = c.AbortWithError(status, err) // returns err
	return false
}

// limitSteps are the limits of an endpoint, the service or a tier, by kind. Each may be nil.
type limitSteps [3]limitStep

// The kinds of limits, in the order in which they apply. So a client over its own limit uses up
// none of the totals.
const (
	perClient = iota
	onRedis
	inTotal
)

// routerLimit wraps h in the rate limits of an endpoint and of the service.
func routerLimit(env *module.Env, e *config.EndpointConfig, h gin.HandlerFunc) gin.HandlerFunc {
	block, path, _ := env.Block(e, nsRouterLimit)
	place := module.EndpointPlace(e)
	own, service := localLimits(env, path, place, e, block), module.Once(env, serviceLimits)
	own[onRedis] = redisStep(env, e, nsRouterRedis, place)
	tiered := [...]tiers{readTiers(env, e, place), module.Once(env, serviceTiers)}
	limited := slices.ContainsFunc(append(own[:], service[:]...), func(s limitStep) bool { return s != nil })
	for _, t := range tiered {
		if t.List != nil {
			limited = true
			t.WarnIfChosen(env, e)
		}
	}
	if !limited {
		return h
	}
	return func(c *gin.Context) {
		if request.IsRecheck(c) || allowedBy(c, own, tiered[0].of(c), service, tiered[1].of(c)) {
			h(c)
		}
	}
}

func allowedBy(c *gin.Context, all ...limitSteps) bool {
	for kind := range len(limitSteps{}) {
		for i := range all {
			if allows := all[i][kind]; allows != nil && !allows(c) {
				return false
			}
		}
	}
	return true
}

// localLimits builds the limits of a block in the node's memory. e is nil unless it is an endpoint's own.
// They do what the module's handlers do, with bounded stores that last while their settings do.
// A strategy that does not exist is a fault; the module skips the limit.
func localLimits(env *module.Env, path, place string, e *config.EndpointConfig, block any) (steps limitSteps) {
	c, err := limitrouter.ConfigGetter(config.ExtraConfig{limitrouter.Namespace: block})
	if err != nil { // none; its shape is checked
		return steps
	}
	every(env, path, block)
	switch size := capacity(c.Capacity, c.MaxRate); {
	case c.MaxRate <= 0:
	case e != nil && isGroupLimit(block):
		steps[inTotal] = endpointShare(env, path, e, c.MaxRate, size)
	default:
		bucket := module.Keep(env, func() (*ratelimit.TokenBucket, func()) { return ratelimit.NewTokenBucket(c.MaxRate, size), nil }, place, c.MaxRate, size)
		steps[inTotal] = func(c *gin.Context) bool {
			return bucket.Allow() || refuse(c, http.StatusServiceUnavailable, ratelimit.ErrLimited)
		}
	}
	if c.ClientMaxRate <= 0 || c.Strategy == "" { // package mistakes warns of a missing strategy
		return steps
	}
	identifier := NewIdentifier(env, path, c.Strategy, c.Key, IPv6Prefix(block))
	size := capacity(c.ClientCapacity, c.ClientMaxRate)
	store := module.Keep(env, func() (*clientBuckets, func()) {
		store := newStore(&env.Memory.Clients, c.ClientMaxRate, size, c.TTL)
		return store, store.close
	}, place, c.ClientMaxRate, size, c.Strategy, c.Key)
	steps[perClient] = func(c *gin.Context) bool {
		client := identifier.Of(c)
		return client != "" && store.of(client).Allow() || refuse(c, http.StatusTooManyRequests, ratelimit.ErrLimited)
	}
	return steps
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
func every(env *module.Env, path string, block any) {
	m, _ := block.(map[string]any)
	s, ok := m["every"].(string)
	if !ok {
		return
	}
	if d, err := time.ParseDuration(s); err != nil || d <= 0 {
		env.Fault(path+"/every", "%q is not a duration such as 1s, 1m or 24h", s)
	}
}

// limitBackend wraps next in the limit of a backend on this node.
func limitBackend(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	block, path, _ := env.Block(remote, nsProxyLimit)
	every(env, path, block)
	c, err := limitproxy.ConfigGetter(remote.ExtraConfig)
	if err != nil || c.MaxRate <= 0 || isGroupLimit(block) { // its shape is checked
		return next
	}
	return env.Limiting(remote, module.Keep(env, func() (proxy.Middleware, func()) {
		return limitproxy.NewMiddleware(env.Lura, remote), nil
	}, env.BackendPlace(remote), fmt.Sprint(c))(next), next)
}

type routerLimitShape struct {
	MaxRate        float64 `json:"max_rate"`
	Capacity       uint64  `json:"capacity"`
	ClientMaxRate  float64 `json:"client_max_rate"`
	ClientCapacity uint64  `json:"client_capacity"`
	Strategy       string  `json:"strategy"`
	Key            string  `json:"key"`
	IPv6Prefix     any     `json:"@ipv6_prefix"` // see IPv6Prefix
	Every          string  `json:"every"`
	NumShards      uint64  `json:"num_shards"`
	CleanupPeriod  string  `json:"cleanup_period"`
	CleanupThreads uint64  `json:"cleanup_threads"`
}

type endpointLimitShape struct {
	routerLimitShape
	Scope any `json:"@scope"` // see scopePitfalls
}

type proxyLimitShape struct {
	Scope    any     `json:"@scope"`
	MaxRate  float64 `json:"max_rate"`
	Capacity uint64  `json:"capacity"`
	Every    string  `json:"every"`
}

// serviceLimits builds the limits that all endpoints share.
func serviceLimits(env *module.Env) limitSteps {
	block, path, _ := env.Block(nil, nsServiceLimit)
	steps := localLimits(env, path, servicePlace, nil, block)
	steps[onRedis] = redisStep(env, nil, nsServiceRedis, servicePlace)
	return steps
}

func reasonOf(err error) reason.Reason {
	if errors.Is(err, ratelimit.ErrLimited) {
		return reason.RateLimit
	}
	return ""
}
