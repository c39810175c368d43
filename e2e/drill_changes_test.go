//go:build drill

package e2e

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// A shopEdit changes the endpoint e with the backend b.
type shopEdit func(s *shop, e, b object)

func setOnEndpoint(key string, value any) shopEdit {
	return func(_ *shop, e, _ object) { e[key] = value }
}
func setOnBackend(key string, value any) shopEdit {
	return func(_ *shop, _, b object) { b[key] = value }
}

func setOnValidator(key string, value any) shopEdit {
	return func(_ *shop, e, _ object) { e["extra_config"].(object)["auth/validator"].(object)[key] = value }
}

// shopFailures make requests fail, and shopFlaws make responses wrong. Edits whose names begin
// with "token" need a protected resource.
var shopFailures = map[string]shopEdit{
	"dead port": func(s *shop, _, b object) { b["host"] = []string{s.dead} },
	"backend's path": func(_ *shop, _, b object) {
		b["url_pattern"] = strings.Replace(b["url_pattern"].(string), "v1", "v2", 1)
	},
	"lost header":    setOnEndpoint("input_headers", []string{"Content-Type"}),
	"short timeout":  setOnEndpoint("timeout", "5ms"),
	"token audience": setOnValidator("audience", []string{"shops"}),
	"token role":     setOnValidator("roles", []string{"customers"}),
	"token keys":     func(s *shop, e, b object) { setOnValidator("jwk_url", s.live+"/jwks")(s, e, b) },
}

var shopFlaws = map[string]shopEdit{
	"route":          func(_ *shop, e, _ object) { e["endpoint"] = "/api" + e["endpoint"].(string) },
	"lost parameter": setOnEndpoint("input_query_strings", []string{"pages"}),
	"staging host":   func(s *shop, _, b object) { b["host"] = []string{s.staging} },
	"target":         setOnBackend("target", "result"),
	"lost filter":    func(_ *shop, _, b object) { delete(b, "allow"); delete(b, "deny") },
	"lost field":     func(_ *shop, _, b object) { delete(b, "allow"); b["deny"] = []string{"cost", "price"} },
	"cost as price": func(_ *shop, _, b object) {
		delete(b, "allow")
		b["deny"], b["mapping"] = []string{"price"}, object{"cost": "price"}
	},
}

var shopImprovements = map[string]shopEdit{
	"comment":         setOnEndpoint("@comment", "owned by the checkout team"),
	"longer timeout":  setOnEndpoint("timeout", "20s"),
	"shorter timeout": setOnEndpoint("timeout", "8s"),
	"one more header": setOnEndpoint("input_headers", []string{"X-Tenant", "Content-Type", "X-Trace"}),
	"all headers":     setOnEndpoint("input_headers", []string{"*"}),
	"more parameters": setOnEndpoint("input_query_strings", []string{"page", "sort"}),
	"explicit json":   setOnBackend("encoding", "json"),
	"second host":     func(s *shop, _, b object) { b["host"] = []string{s.live, s.mirror} },
	"token role":      setOnValidator("roles", []string{"customer", "support"}),
	"token cache":     setOnValidator("cache_duration", 3600),
	"limit": func(_ *shop, e, _ object) {
		e["extra_config"].(object)["qos/ratelimit/router"] = object{"max_rate": 500}
	},
	"breaker": func(_ *shop, _, b object) {
		b["extra_config"].(object)["qos/circuit-breaker"] = object{"interval": 60, "timeout": 10, "max_errors": 50}
	},
}

// A shopChange is two revisions, and the truth about the second.
type shopChange struct {
	name          string
	before, after object
	// reached says that traffic or an example meets the mistake.
	mistake, reached bool
	// opens says that it lets in clients who got 401 or 403. Only a person can tell that from a lost check.
	opens bool
	// broken is the resource that fails before the change, or -1.
	broken int
}

func (s *shop) config() object {
	var endpoints []object
	for _, r := range s.resources {
		endpoints = append(endpoints, s.endpoint(r))
	}
	return object{"version": 3, "timeout": "10s", "endpoints": endpoints}
}

// edit draws an edit that fits r, applies it to e, and returns its name. It does not draw except.
func (s *shop) edit(random *rand.Rand, r resource, e object, except string, from ...map[string]shopEdit) string {
	edits := map[string]shopEdit{}
	for _, m := range from {
		maps.Copy(edits, m)
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(edits)), func(name string) bool {
		return name == except || strings.HasPrefix(name, "token") && !r.protected
	})
	name := names[random.IntN(len(names))]
	edits[name](s, e, e["backend"].([]object)[0])
	return name
}

// drawChange draws in the proportions of 235 commits to public repositories. Of their mistakes,
// about half are in new endpoints, three in ten are repairs that fail, and the rest break what
// worked. About half of all commits add an endpoint.
func (s *shop) drawChange(random *rand.Rand, mistake bool) shopChange {
	c := shopChange{before: s.config(), after: s.config(), mistake: mistake, reached: true, broken: -1}
	r, kind := s.popular(random), random.IntN(100)
	was, is := c.before["endpoints"].([]object), c.after["endpoints"].([]object)
	switch {
	case kind < 50 && (mistake || s.endpoints < 100 || kind < 15): // on the wide fleet, changes of all endpoints matter most
		r = drawResource(random, len(s.resources)+random.IntN(2))
		e := s.endpoint(r)
		c.name, c.reached = "new", random.IntN(2) == 0
		if c.reached {
			c.name, e["extra_config"].(object)["@examples"] = "new with example", []object{s.example(r)}
		}
		c.after["endpoints"] = append(is, e)
		if mistake {
			edit := s.edit(random, r, e, "", shopFailures, shopFlaws)
			// The example of a write gives the response, so it meets neither the host's data nor its latency.
			c.name, c.reached = c.name+": "+edit, c.reached && !(r.write && (edit == "staging host" || edit == "short timeout"))
		}
	case mistake && kind < 80:
		first := s.edit(random, r, was[r.n], "", shopFailures)
		c.name, c.broken = "repair of "+first+": "+s.edit(random, r, is[r.n], first, shopFailures), r.n
	case mistake:
		c.name = s.edit(random, r, is[r.n], "", shopFailures, shopFlaws)
	case kind < 55:
		c.name = "all endpoints: " + s.editAll(random, c.after)
		return c
	case kind < 65:
		fault := s.edit(random, r, was[r.n], "", shopFailures)
		c.name, c.broken, c.opens = "repair of "+fault, r.n, fault == "token audience" || fault == "token role"
	default:
		c.name = s.edit(random, r, is[r.n], "", shopImprovements)
	}
	c.name = r.method() + " " + c.name
	return c
}

// editAll makes a harmless change that affects every endpoint.
func (s *shop) editAll(random *rand.Rand, config object) string {
	name := []string{"timeout", "one more header", "mirror"}[random.IntN(3)]
	for _, e := range config["endpoints"].([]object) {
		switch b := e["backend"].([]object)[0]; name {
		case "timeout":
			config["timeout"] = "11s"
		case "mirror":
			b["host"] = []string{s.mirror}
		default:
			shopImprovements[name](s, e, b)
		}
	}
	return name
}
