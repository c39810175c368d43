package engine

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/krakend/krakend-jose/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/wildcard"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/reason"
)

const (
	// catchAllPath names the endpoint for the requests that match no other.
	catchAllPath = "/__catchall"
	// These parameters carry the matched part of the path, and the client's method and raw query,
	// to the backends. No parameter of a file can have their names.
	restParam, methodParam, queryParam = "*", "*method", "*query"
)

func isWildcard(endpoint string) bool { return strings.HasSuffix(endpoint, "*") }

// isCatchAll reports whether e takes the unmatched requests. With several backends it is an
// ordinary endpoint, as it was in earlier versions.
func isCatchAll(e *config.EndpointConfig) bool {
	return e.Endpoint == catchAllPath && len(e.Backend) == 1
}

// ginPath returns the path under which gin serves an endpoint. gin wants a name for a wildcard.
func ginPath(endpoint string) string {
	if isWildcard(endpoint) {
		return endpoint + "rest"
	}
	return endpoint
}

// prepareWildcards checks the wildcards, and gives the catch-all endpoint its defaults.
func (b *builder) prepareWildcards() {
	seen := false
	for _, e := range b.cfg.Endpoints {
		path := b.endpointPaths[e] + "/endpoint"
		if isWildcard(e.Endpoint) && slices.ContainsFunc(e.Backend, func(r *config.Backend) bool { return strings.HasSuffix(r.URLPattern, "*") }) {
			b.file.Warn(b.endpointPaths[e]+"/backend", "a * in url_pattern is sent literally; remove it, because the matched path is appended anyway")
		}
		switch {
		case e.Endpoint == "/*":
			b.fault(path, "a wildcard needs a prefix, as in /v1/*; the endpoint /__catchall handles requests that match no other endpoint")
		case isWildcard(e.Endpoint) && !strings.HasSuffix(e.Endpoint, "/*"):
			b.fault(path, "a wildcard must be the whole last segment, as in /files/*: found %q", template(e.Endpoint))
		case e.Endpoint != catchAllPath:
		case !isCatchAll(e):
			b.file.Warn(path, "/__catchall handles unmatched requests only if it has exactly one backend")
		case seen:
			b.file.Warn(path, "this /__catchall is ignored, because the first one handles all methods")
		default:
			seen = true
			if r := e.Backend[0]; len(r.AllowList)+len(r.DenyList)+len(r.Mapping) > 0 || r.Target+r.Group != "" {
				b.file.Warn(b.backendPaths[r], "/__catchall passes responses through unchanged, so allow, deny, mapping, target and group have no effect")
			}
			passAsIs(e)
			if len(e.HeadersToPass) == 0 {
				e.HeadersToPass = []string{"*"}
			}
			if len(e.QueryString) == 0 {
				e.QueryString = []string{"*"}
			}
		}
	}
}

// passAsIs makes an endpoint with one backend a no-op endpoint.
func passAsIs(e *config.EndpointConfig) {
	e.OutputEncoding, e.Backend[0].Encoding = encoding.NOOP, encoding.NOOP
}

// takeRest turns the part of the path that a wildcard matched into restParam. It is the last
// parameter, because claims are added later.
func takeRest(c *gin.Context) {
	last := &c.Params[len(c.Params)-1]
	rest, err := wildcard.Rest(c.Request.URL, last.Value)
	if slices.ContainsFunc(c.Params, func(p gin.Param) bool { return wildcard.Climbs(p.Value) }) { // checkParams can be turned off
		err = wildcard.ErrDotSegment
	}
	if err != nil {
		fail(c, reason.BadRequest, err)
		c.String(http.StatusBadRequest, "error: %v", err)
		c.Abort()
	}
	*last = gin.Param{Key: restParam, Value: rest}
	c.Params = append(c.Params, gin.Param{Key: queryParam, Value: c.Request.URL.RawQuery})
}

// dropUnmatchedParams removes the parameters that gin keeps from a route that matched in part.
func dropUnmatchedParams(c *gin.Context) {
	if c.FullPath() == "" {
		c.Params = nil
	}
}

// claimHeaders returns the headers that any endpoint fills from a token.
func claimHeaders(endpoints []*config.EndpointConfig) (names []string) {
	for _, e := range endpoints {
		var c jose.SignatureConfig
		_ = remarshal(e.ExtraConfig[jose.ValidatorNamespace], &c) // the endpoint reports its own faults
		for _, pair := range c.PropagateClaimsToHeader {
			if len(pair) > 1 && !strings.EqualFold(pair[1], "Authorization") {
				names = append(names, http.CanonicalHeaderKey(pair[1]))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// catchAll lets r send unmatched requests, of any method, through chain. It removes a client's
// own copies of the trusted headers.
func catchAll(r *gin.Engine, chain []gin.HandlerFunc, trusted []string, notFound gin.HandlerFunc) {
	r.HandleMethodNotAllowed = false
	r.NoRoute(slices.Insert(chain, 0, func(c *gin.Context) {
		// The node's probe must not depend on a backend. CONNECT and OPTIONS * have no path.
		if isProbe(c) || !strings.HasPrefix(c.Request.URL.Path, "/") {
			notFound(c)
			c.Abort()
			return
		}
		for _, name := range trusted {
			delete(c.Request.Header, name)
		}
		c.Params = gin.Params{{Key: methodParam, Value: c.Request.Method}, {Value: c.Request.URL.Path}}
		c.Status(http.StatusOK) // gin has set 404
		c.Next()
		c.Writer.WriteHeaderNow() // or gin adds its own text to an empty 404
	})...)
}

// enterCatchAll returns a handler that counts a request under its own method.
func (b *builder) enterCatchAll(own telemetry.StaticAttributes) gin.HandlerFunc {
	routes := map[string]*telemetry.Route{}
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions} {
		routes[method] = b.route(method, catchAllPath, own)
	}
	other := b.route("_OTHER", catchAllPath, own)
	return func(c *gin.Context) {
		if route := routes[c.Request.Method]; route != nil {
			route.Enter(c.Writer)
		} else {
			other.Enter(c.Writer)
		}
	}
}

// appendingRests completes the calls of wildcard and catch-all endpoints.
func (b *builder) appendingRests(next proxy.BackendFactory) proxy.BackendFactory {
	return func(remote *config.Backend) proxy.Proxy {
		p := next(remote)
		if !isWildcard(remote.ParentEndpoint) && remote.ParentEndpoint != catchAllPath {
			return p
		}
		// Rules see only the pairs that parse, so the others must not pass where there are rules.
		e := b.endpointOf[remote]
		rawQuery := e != nil && slices.Contains(e.QueryString, "*") && len(remote.QueryStringsToPass) == 0 && !strings.Contains(remote.URLPattern, "?") &&
			!slices.ContainsFunc([]config.ExtraConfig{b.cfg.ExtraConfig, e.ExtraConfig, remote.ExtraConfig}, func(extra config.ExtraConfig) bool {
				return hasBlock(extra, "validation/cel", "modifier/lua-endpoint", "modifier/lua-proxy", "modifier/lua-backend")
			})
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			if raw := r.Params[queryParam]; rawQuery && raw != "" {
				if parsed, _ := url.ParseQuery(raw); maps.EqualFunc(parsed, r.Query, slices.Equal) { // else an API key was removed
					r.URL.RawQuery = raw
				}
			}
			if rest, ok := r.Params[restParam]; ok {
				wildcard.Append(r.URL, rest)
				if _, query, ok := strings.Cut(r.Path, "?"); ok {
					r.Path = r.URL.EscapedPath() + "?" + query
				} else {
					r.Path = r.URL.EscapedPath()
				}
			}
			if method, ok := r.Params[methodParam]; ok {
				r.Method = method
			}
			return p(ctx, r)
		}
	}
}
