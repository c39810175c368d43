// Package cors is the module of security/cors, which lets browsers call the gateway from the pages
// of other origins.
package cors

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	krakendcors "github.com/krakend/krakend-cors/v2"
	cors "github.com/krakend/krakend-cors/v2/mux"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "security/cors", Library: krakendcors.Namespace, Levels: module.AtService | module.AtEndpoint, TightenedAt: module.AtEndpoint, Shape: shape{}, Exact: true,
		Note:    "an endpoint's block replaces the service's, also in the preflights that ask about its method and path. A `no-op` backend's own `Access-Control-Allow-Origin` reaches the origins that the block does not allow. `debug` has no effect",
		Preview: module.Contained, Traits: module.Fast | module.ForBrowsers,
		Untried: preflightSettings,
	}},
	Steps: []module.Step{
		{Phase: module.Origins, Server: crossOrigin},
		{Phase: module.Secure, Filter: endpointCORS},
		{Phase: module.Accept, Proxy: oneOrigin},
	},
}

// An endpoint's security/cors replaces that of the service. The service's policy stands before
// the router, so that it covers every path. An endpoint's policy is a handler of its chain, and
// also answers the preflights that ask about the endpoint.

const nsCORS = "security/cors"

const allowOrigin, allowCredentials = "Access-Control-Allow-Origin", "Access-Control-Allow-Credentials"

// corsPolicy answers preflights, and adds its headers to other responses.
type corsPolicy = func(http.Handler) http.Handler

// policyOf returns the policy of an endpoint or the service, or nil.
func policyOf(env *module.Env, owner any) (policy corsPolicy) {
	settings, path, _ := env.Block(owner, nsCORS)
	block, ok := settings.(map[string]any)
	if !ok {
		return nil
	}
	block = maps.Clone(block)
	delete(block, "debug") // the module's debug log is a goroutine that never ends
	env.Try(path, nsCORS, func() {
		policy = cors.New(config.ExtraConfig{krakendcors.Namespace: block}).Handler
	})
	return policy
}

func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
}

// endpointCORS returns a handler that applies the policy of e, or nil if it has none.
func endpointCORS(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	var policy corsPolicy
	env.Tightened(func() { policy = policyOf(env, e) })
	if policy == nil {
		return nil
	}
	module.Once(env, newOwnPolicies)[e] = policy
	addHeaders := policy(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	return func(c *gin.Context) {
		if isPreflight(c.Request) { // it has been judged, and passed on to the catch-all
			return
		}
		h := c.Writer.Header()
		maps.DeleteFunc(h, func(name string, _ []string) bool { return strings.HasPrefix(name, "Access-Control-") })
		if vary := h["Vary"]; slices.Equal(vary, []string{"Origin"}) {
			delete(h, "Vary")
		}
		addHeaders.ServeHTTP(c.Writer, c.Request)
	}
}

// settingsOf returns the policy that covers e, which may be nil.
func settingsOf(env *module.Env, e *config.EndpointConfig) (c shape, path string, ok bool) {
	if e != nil {
		path, ok = env.Read(e, nsCORS, &c)
	}
	if !ok {
		path, ok = env.Read(nil, nsCORS, &c)
	}
	if len(c.AllowMethods) == 0 { // the library's default
		c.AllowMethods = []string{http.MethodGet, http.MethodPost, http.MethodHead}
	}
	return c, path, ok
}

// oneOrigin drops a backend's own copy of the headers that the policy has set, and that browsers take only once.
func oneOrigin(env *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
	if !Covers(env, e) || e.Backend[0].Encoding != encoding.NOOP {
		return next
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := next(ctx, r)
		if c, ok := ctx.Value(gin.ContextKey).(*gin.Context); ok && resp != nil {
			for _, name := range []string{allowOrigin, allowCredentials} {
				if c.Writer.Header()[name] != nil {
					delete(resp.Metadata.Headers, name)
				}
			}
		}
		return resp, err
	}
}

// crossOrigin returns what stands before the router, or nil if there is no policy. The endpoints
// must have been built.
func crossOrigin(env *module.Env) corsPolicy {
	service, own := policyOf(env, nil), module.Once(env, newOwnPolicies)
	if len(own) == 0 || env.Faults() > 0 { // routes may conflict
		return service
	}
	find := endpointFinder(env)
	return func(next http.Handler) http.Handler {
		usual := next
		if service != nil {
			usual = service(next)
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			h := usual
			if isPreflight(r) {
				if policy := own[find(r.Header.Get("Access-Control-Request-Method"), r.URL)]; policy != nil {
					h = policy(next)
				}
			}
			h.ServeHTTP(w, r)
		})
	}
}

// endpointFinder returns a function that finds the endpoint to which the router would give a
// request, or nil. The router cannot be asked without serving the request, so this builds another.
func endpointFinder(env *module.Env) func(method string, u *url.URL) *config.EndpointConfig {
	r := gin.New()
	r.RedirectTrailingSlash, r.RemoveExtraSlash = false, routerblock.Of(env.Config.ExtraConfig).RemoveExtraSlash
	caught := false
	for _, e := range env.Config.Endpoints {
		note := func(c *gin.Context) {
			c.Writer.(interface{ Unwrap() http.ResponseWriter }).Unwrap().(*foundEndpoint).endpoint = e
			c.AbortWithStatus(http.StatusOK)
		}
		switch method := strings.ToUpper(e.Method); {
		case method == http.MethodHead, method == http.MethodOptions: // they are not served
		case !routing.IsCatchAll(e):
			r.Handle(method, routing.GinPath(e.Endpoint), note)
		case !caught:
			r.NoRoute(note)
			caught = true
		}
	}
	return func(method string, u *url.URL) *config.EndpointConfig {
		var found foundEndpoint
		r.ServeHTTP(&found, &http.Request{Method: strings.ToUpper(method), URL: u})
		return found.endpoint
	}
}

// foundEndpoint takes the place of a response in endpointFinder.
type foundEndpoint struct{ endpoint *config.EndpointConfig }

func (*foundEndpoint) Header() http.Header         { return http.Header{} }
func (*foundEndpoint) Write(p []byte) (int, error) { return len(p), nil }
func (*foundEndpoint) WriteHeader(int)             {}

// preflightSettings returns the settings that only preflight requests, or those of some origins, show.
func preflightSettings(block map[string]any) (name, settings string) {
	for _, key := range []string{"allow_origins", "allow_methods", "allow_headers", "max_age", "allow_private_network", "options_passthrough", "options_success_status"} {
		settings += module.JSONText(block[key])
	}
	return nsCORS + " for preflights and origins that were not sampled", settings
}

type shape struct {
	AllowOrigins         []string `json:"allow_origins"`
	AllowMethods         []string `json:"allow_methods"`
	AllowHeaders         []string `json:"allow_headers"`
	ExposeHeaders        []string `json:"expose_headers"`
	AllowCredentials     bool     `json:"allow_credentials"`
	AllowPrivateNetwork  bool     `json:"allow_private_network"`
	OptionsPassthrough   bool     `json:"options_passthrough"`
	OptionsSuccessStatus int      `json:"options_success_status"`
	MaxAge               string   `json:"max_age"`
	Debug                bool     `json:"debug"`
}

// Covers reports whether e has a policy, its own or that of the service.
func Covers(env *module.Env, e *config.EndpointConfig) bool {
	return env.Config.ExtraConfig[krakendcors.Namespace] != nil || e.ExtraConfig[krakendcors.Namespace] != nil
}

// ownPolicies are those of endpoints.
type ownPolicies map[*config.EndpointConfig]corsPolicy

func newOwnPolicies(*module.Env) ownPolicies { return ownPolicies{} }
