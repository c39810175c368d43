package pitfalls

import (
	"net/http"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// adviseOnHTTP names the defaults of KrakenD that change a call or its response. Most files repeat
// them in many endpoints, so it names only the first place of each kind.
func adviseOnHTTP(env *module.Env, e *config.EndpointConfig, remote *config.Backend) {
	if env.Table.ServiceName(remote) != "" || env.Upgrades(e) || routing.IsShadow(remote) {
		return
	}
	advise := func(applies bool, advice krakendfile.Known) {
		if applies && env.First(string(advice)) {
			env.Advise(env.Path(e), "%s", advice)
		}
	}
	listed := e.HeadersToPass
	if len(listed) == 0 {
		listed = server.HeadersToSend
	}
	gets := func(header string) bool { return forwards(listed, remote.HeadersToPass, header, strings.EqualFold) }
	lacks := func(header string) bool {
		return !gets(header) && !strings.Contains(module.JSONText(env.CallSources(remote, 0)), header) // a script or a modifier may set it
	}
	reads := strings.EqualFold(e.Method, http.MethodGet)
	writes := !reads && !strings.EqualFold(remote.Method, http.MethodGet) && !env.Table.Has(remote.ExtraConfig, module.AtBackend, module.WritesBodies)
	uploads := writes && !strings.EqualFold(e.Method, http.MethodDelete)
	decoded := remote.Encoding != encoding.NOOP
	personal := gets("Authorization") || gets("Cookie")

	advise(reads && decoded && personal && e.CacheTTL > 0 && !authenticates(env, e),
		"cache_ttl marks these responses as public although the backend gets Authorization or Cookie, so a shared cache can give them to other users; set it only on endpoints that are the same for all")
	advise(uploads && lacks("Content-Type"),
		"input_headers lacks Content-Type, so the backend gets a body without its type, and an upload without its boundary; add that header wherever a body is sent")
	advise(uploads && lacks("Content-Length"),
		"input_headers lacks Content-Length, so a body is sent in chunks, which some backends read as empty; add that header wherever a body is sent")
	advise(!decoded && writes && !httpbackend.DecidesRedirects(remote),
		"the gateway follows redirects also with no-op, so a POST can become a GET, and a login loses its cookie; set no_redirect in the backend/http/client of such backends")
	advise(decoded && writes,
		"a backend's status other than 200 and 201 is an error, so a write that gets 204 can become 500; use the output_encoding no-op for such backends")
	advise(decoded && gets("Accept-Encoding"),
		"input_headers forwards Accept-Encoding, so a backend can choose a compression other than gzip, which the gateway cannot decode; list the other headers, or use no-op")
}

// forwards reports whether a name passes the list of an endpoint and that of its backend.
func forwards(ofEndpoint, ofBackend []string, name string, same func(a, b string) bool) bool {
	matches := func(listed string) bool { return listed == "*" || same(listed, name) }
	return slices.ContainsFunc(ofEndpoint, matches) && (len(ofBackend) == 0 || slices.ContainsFunc(ofBackend, matches))
}

func authenticates(env *module.Env, e *config.EndpointConfig) bool {
	for n := range env.Table.Blocks(e.ExtraConfig, module.AtEndpoint) {
		if n.Auth != nil {
			return true
		}
	}
	return false
}
