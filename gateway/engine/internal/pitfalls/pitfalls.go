// Package pitfalls gives advice on the settings of endpoints and backends that are valid, but are
// unlikely to do what their author expects. Modules give the advice on their own blocks.
package pitfalls

import (
	"slices"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// AdviseOnEndpoint gives the advice that does not concern a single url_pattern.
func AdviseOnEndpoint(env *module.Env, e *config.EndpointConfig) {
	adviseOnCaching(env, e)
	adviseOnOptional(env, e)
	for _, remote := range e.Backend {
		if !routing.IsCatchAll(e) { // it has a warning of its own
			adviseOnFilters(env, remote)
			adviseOnHTTP(env, e, remote)
		}
	}
}

func adviseOnCaching(env *module.Env, e *config.EndpointConfig) {
	if e.CacheTTL <= 0 || e.OutputEncoding == encoding.NOOP { // Lura marks only decoded responses
		return
	}
	for n := range env.Table.Blocks(e.ExtraConfig, module.AtEndpoint) {
		if n.Auth != nil && env.First("cache_ttl behind "+n.Name) {
			env.Advise(env.Path(e), "the cache_ttl of this endpoint or of the service marks its responses as public, so a shared cache can give them to users who have not passed %s; set it only on open endpoints", krakendfile.Known(n.Name))
		}
	}
}

// adviseOnFilters names the lists of fields that hide nothing.
func adviseOnFilters(env *module.Env, remote *config.Backend) {
	key := krakendfile.Known("deny")
	if len(remote.AllowList) > 0 {
		key = "allow"
	} else if len(remote.DenyList) == 0 {
		return
	}
	path := env.Path(remote) + "/" + string(key)
	switch {
	case remote.Encoding == encoding.NOOP:
		env.Advise(path, "%s hides no field of a no-op response, as in KrakenD; use the encoding json", key)
	case hasFlatmap(remote):
		env.Advise(path, "%s hides no field beside a flatmap_filter, as in KrakenD; remove the fields with del in that filter", key)
	case remote.IsCollection && key == "deny" && !slices.Contains(remote.DenyList, "collection"):
		env.Advise(path, `deny hides no field of the items of is_collection, as in KrakenD; use a flatmap_filter with {"type": "del", "args": ["collection.*.FIELD"]}`)
	}
}

func hasFlatmap(remote *config.Backend) bool {
	return !krakendfile.MeansOff(routing.ProxySetting(remote.ExtraConfig, "flatmap_filter"))
}
