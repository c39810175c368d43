package ratelimit

import (
	"hash/maphash"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/gin-gonic/gin"
	ratelimit "github.com/krakend/krakend-ratelimit/v3"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/consumer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/lru"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// allows reports whether a store with n clients may add one. Each store can always have
// its share, so that a flood at one endpoint resets no limit of another. The total
// therefore stays below twice max.
func allows(q *module.Quota, n int) bool {
	return q.Used.Load() < q.Max.Load() || int64(n) < max(1, q.Max.Load()/q.Stores.Load())
}

// clientBuckets holds the token buckets of one endpoint's clients. When it is full, it
// forgets the client that has been away longest. It keeps hashes, because clients choose
// the length of their keys.
type clientBuckets struct {
	quota    *module.Quota
	rate     float64
	capacity uint64
	ttl      time.Duration
	seed     maphash.Seed

	mu     sync.Mutex // guards byHash
	byHash lru.Cache[uint64, *clientBucket]
}

type clientBucket struct {
	*ratelimit.TokenBucket
	seen time.Time
}

func newStore(q *module.Quota, rate float64, capacity uint64, ttl time.Duration) *clientBuckets {
	q.Stores.Add(1)
	return &clientBuckets{quota: q, rate: rate, capacity: capacity, ttl: ttl, seed: maphash.MakeSeed()}
}

// close returns the store's part of the quota. The store must not be used afterwards.
func (s *clientBuckets) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quota.Used.Add(-int64(s.byHash.Len()))
	s.quota.Stores.Add(-1)
}

// of returns the bucket of a client.
func (s *clientBuckets) of(client string) ratelimit.Limiter {
	hash, now := maphash.String(s.seed, client), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for range 16 { // more than a request adds, and few enough to delay none
		if _, oldest, ok := s.byHash.Oldest(); !ok || now.Sub(oldest.seen) <= s.ttl {
			break
		}
		s.forgetOldestLocked()
	}
	bucket, ok := s.byHash.Get(hash)
	if !ok {
		if !allows(s.quota, s.byHash.Len()) {
			s.forgetOldestLocked()
		}
		bucket = &clientBucket{TokenBucket: ratelimit.NewTokenBucket(s.rate, s.capacity)}
		s.byHash.Put(hash, bucket, 1)
		s.quota.Used.Add(1)
	}
	bucket.seen = now
	return bucket
}

func (s *clientBuckets) forgetOldestLocked() {
	s.byHash.Trim(s.byHash.Weight() - 1)
	s.quota.Used.Add(-1)
}

// keyIPv6Prefix stands beside "strategy": "ip". IPv6 addresses that agree in that many leading
// bits count as one client.
const keyIPv6Prefix = "@ipv6_prefix"

// IPv6Prefix reads @ipv6_prefix from the block of a limit. It is 0 if the key is missing or invalid.
func IPv6Prefix(block any) int {
	m, _ := block.(map[string]any)
	if bits, _ := m[keyIPv6Prefix].(float64); bits >= 1 && bits <= 128 && bits == float64(int(bits)) {
		return int(bits)
	}
	return 0
}

// An Identifier names the client of a request for a limit or a quota.
type Identifier struct {
	// Of returns "" if the request lacks what the strategy needs.
	Of func(*gin.Context) string
	// Header is the key of the strategy header, and else "".
	Header string
}

var strategies = []string{"ip", "header", "param", "consumer"}

// NewIdentifier returns the Identifier of the block at path. A strategy that cannot work is a fault.
func NewIdentifier(env *module.Env, path, strategy, key string, ipv6Prefix int) Identifier {
	switch strings.ToLower(strategy) {
	case "ip":
		return Identifier{Of: byAddress(env, key, ipv6Prefix)}
	case "header":
		adviseOnCallers(env, path, key)
		return Identifier{Of: byHeader(http.CanonicalHeaderKey(key)), Header: key}
	case "param":
		return Identifier{Of: func(c *gin.Context) string { return c.Param(key) }}
	case "consumer":
		if consumer.Of(env).Off() {
			env.Fault(path+"/strategy", "no request has a consumer, because @consumer is turned off or has a mistake; correct it, or use another strategy")
		}
		adviseOnCallers(env, path, "")
		return Identifier{Of: byConsumer}
	}
	env.Fault(path, "strategy %q is not known; use ip, header, param or consumer", strategy)
	return Identifier{}
}

// adviseOnCallers says if the limit at path cannot tell callers apart.
func adviseOnCallers(env *module.Env, path, header string) {
	for _, e := range env.Covered(path) {
		if why := doubt(env, e, header); why != "" {
			env.Advise(path, "this limit cannot tell callers apart: %s: found %s", why, module.EndpointPlace(e))
			return
		}
	}
}

// doubt is module.Auth.Doubt for all blocks of e.
func doubt(env *module.Env, e *config.EndpointConfig, header string) krakendfile.Known {
	authenticates := false
	for n := range env.Table.Blocks(e.ExtraConfig, module.AtEndpoint) {
		if n.Auth == nil {
			continue
		}
		authenticates = true
		if n.Auth.Doubt != nil {
			if why := n.Auth.Doubt(env, e, header); why != "" {
				return why
			}
		}
	}
	if header == "" && !authenticates && !consumer.Of(env).ReadsHeader() {
		return "no request has a consumer; authenticate the endpoint, or use the strategy ip"
	}
	return ""
}

// byHeader counts a header that has carried a credential by that credential, however it is spelled.
func byHeader(name string) func(*gin.Context) string {
	return func(c *gin.Context) string {
		value := c.GetHeader(name)
		for _, checked := range request.Of(c).Credentials() {
			if checked.Header == value && value != "" {
				return checked.ID
			}
		}
		return value
	}
}

// byConsumer counts a request without a consumer by its credential.
func byConsumer(c *gin.Context) string {
	t := request.Of(c)
	if checked := t.Credentials(); t.Consumer == "" && len(checked) > 0 {
		return checked[0].ID
	}
	return t.Consumer
}

func isForwardedFor(header string) bool { return strings.EqualFold(header, "X-Forwarded-For") }

// byAddress reads IPv6 from the header in key, unlike krakend-ratelimit.
func byAddress(env *module.Env, key string, prefix int) func(*gin.Context) string {
	address := (*gin.Context).ClientIP
	if isForwardedFor(key) && !env.TrustsEveryPeer { // Proxies append to this header, so a client writes its beginning.
		listed := routerblock.Config{TrustedProxies: routerblock.Of(env.Config.ExtraConfig).TrustedProxies, RemoteIPHeaders: []string{key}}
		proxies := listed.ClientProxies(env)
		address = func(c *gin.Context) string { return proxies.Client(c.Request) }
	} else if key != "" {
		address = func(c *gin.Context) string {
			first, _, _ := strings.Cut(c.GetHeader(key), ",")
			if first = strings.TrimSpace(first); strings.Contains(first, ":") {
				first = request.WithoutPort(first)
			}
			if a, err := netip.ParseAddr(first); err == nil && a.Zone() == "" {
				return first
			}
			return c.ClientIP()
		}
	}
	if prefix == 0 {
		return address
	}
	return func(c *gin.Context) string {
		client := address(c)
		switch a, _ := netip.ParseAddr(client); {
		case a.Is4In6(): // all of these have the same prefix
			return a.Unmap().String()
		case a.Is6():
			return netip.PrefixFrom(a, prefix).Masked().String()
		}
		return client
	}
}
