package ratelimit

import (
	"strings"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// limitPitfalls reports the settings of a rate limit that limit less than they seem to.
func limitPitfalls(name string) func(*module.Survey, string, module.Level, any) {
	return func(s *module.Survey, path string, _ module.Level, block any) { checkLimit(s, path, name, block) }
}

func checkLimit(s *module.Survey, path, name string, block any) {
	m, _ := block.(map[string]any)
	onRedis := name == nsRouterRedis || name == nsServiceRedis
	for _, key := range []string{"max_rate", "client_max_rate"} {
		v, set := m[key]
		if rate, _ := v.(float64); rate < 0 && !onRedis { // where it is a fault
			s.Mistake(path+"/"+key, "a negative %s sets no limit; write a positive number, or remove the key", krakendfile.Known(key))
		} else if set && v == nil {
			s.Mistake(path+"/"+key, "%s is null, which sets no limit; write a positive number, or remove the key", krakendfile.Known(key))
		}
	}
	scopePitfalls(s, path, name, m)
	var c routerLimitShape
	if name == nsProxyLimit || module.Decode(block, &c) != nil {
		return
	}
	addressPitfalls(s, path, c, block)
}

// addressPitfalls reports a limit by address that counts other clients than it seems to.
func addressPitfalls(s *module.Survey, path string, c routerLimitShape, block any) {
	byAddress := c.ClientMaxRate > 0 && strings.EqualFold(c.Strategy, "ip")
	if !krakendfile.MeansOff(c.IPv6Prefix) && (!byAddress || IPv6Prefix(block) == 0) {
		s.Refuse(path+"/"+keyIPv6Prefix, `@ipv6_prefix must be a number from 1 to 128, such as 64, beside client_max_rate and "strategy": "ip"`)
	}
	if byAddress {
		AdviseOnAddresses(s, path, c.Key)
	}
}

// AdviseOnAddresses says if the limit at path may count other addresses than those of its clients.
func AdviseOnAddresses(s *module.Survey, path, key string) {
	r := routerblock.Of(s.Config.ExtraConfig)
	restsOnDefault := r.UsesDefaultProxies() || isForwardedFor(key) && len(r.TrustedProxies) == 0
	switch {
	case key != "" && !isForwardedFor(key): // Each such limit needs a repair of its own.
		s.Advise(path+"/key", "the first address in this header names the client, so clients can avoid the limit unless a proxy replaces the header; remove key, and set trusted_proxies and remote_ip_headers in the router block")
	case restsOnDefault && s.First("addresses"):
		s.Advise(path+"/strategy", "without trusted_proxies, this limit believes X-Forwarded-For from private addresses only, so the clients of a CDN or another public proxy share one limit; list your proxies in trusted_proxies of the router block, or set forwarded_by_client_ip to false if there are none")
	case key != "" && s.First("addresses"):
		s.Advise(path+"/key", "the last address in this header that is not in trusted_proxies names the client, where KrakenD takes the first; list all your proxies there, and remove key")
	}
}

// scopePitfalls only warns, because earlier versions took keyScope for a comment.
func scopePitfalls(s *module.Survey, path, name string, m map[string]any) {
	path += "/" + keyScope
	perClient, _ := m["client_max_rate"].(float64)
	switch scope := m[keyScope]; {
	case scope == nil:
	case name != nsRouterLimit && name != nsProxyLimit:
		s.Warn(path, "@scope is ignored here; it belongs to qos/ratelimit/router and qos/ratelimit/proxy")
	case scope != scopeNode && scope != scopeGroup:
		s.Warn(path, `@scope is ignored unless it is "node" or "group", so max_rate applies per node`)
	case scope == scopeGroup && perClient > 0:
		s.Warn(path, "@scope applies only to max_rate; client_max_rate applies per node unless you move it to qos/ratelimit/router/redis")
	}
}

func redisUnused(s *module.Survey) string {
	has := func(owner map[string]any, name string) bool {
		for _, extra := range module.Objects("", owner, module.ExtraConfig) {
			if !module.TurnedOff(extra[name]) || strings.Contains(module.JSONText(extra[nsTiered]), "ratelimit_redis") {
				return true
			}
		}
		return false
	}
	used := has(s.Document, nsServiceRedis)
	for _, extra := range module.Objects("", s.Document, module.ExtraConfig) {
		used = used || strings.Contains(module.JSONText(extra), `"connection_name"`) // as the blocks of other modules do
	}
	for _, e := range module.Objects("", s.Document, "endpoints") {
		used = used || has(e, nsRouterRedis)
	}
	if used {
		return ""
	}
	return "no rate limit uses it, and no quota"
}

var (
	scopeKey  = module.Key{Name: keyScope, Help: `"group" applies max_rate and capacity to the [whole group](rate-limits.md#shares-of-a-groups-rate), divided among its nodes by demand. The default is "node".`}
	prefixKey = module.Key{Name: keyIPv6Prefix, Help: "With the strategy ip, counts IPv6 addresses by a prefix of this length, such as 64. By default each address is a client."}
)
