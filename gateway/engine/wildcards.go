package engine

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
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
	// restParam and methodParam carry the matched part of the path and the client's method to the
	// backends. No parameter of a file can have these names.
	restParam, methodParam = "*", "*method"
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
		switch {
		case e.Endpoint == "/*":
			b.fault(path, "a wildcard needs a prefix, as in /v1/*; the endpoint /__catchall takes all requests that match no other")
		case isWildcard(e.Endpoint) && !strings.HasSuffix(e.Endpoint, "/*"):
			b.fault(path, "a wildcard must be the whole last segment, as in /files/*: found %q", template(e.Endpoint))
		case e.Endpoint != catchAllPath:
		case !isCatchAll(e):
			b.file.Warn(path, "/__catchall takes unmatched requests only if it has exactly one backend")
		case seen:
			b.file.Warn(path, "this /__catchall is ignored, because the first one takes all methods")
		default:
			seen = true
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
	if err != nil {
		fail(c, reason.BadRequest, err)
		c.String(http.StatusBadRequest, "error: %v", err)
		c.Abort()
	}
	*last = gin.Param{Key: restParam, Value: rest}
}

// dropUnmatchedParams removes the parameters that gin keeps from a route that matched in part.
func dropUnmatchedParams(c *gin.Context) {
	if c.FullPath() == "" {
		c.Params = nil
	}
}

// catchAll lets r send unmatched requests, of any method, through chain.
func catchAll(r *gin.Engine, chain []gin.HandlerFunc, notFound gin.HandlerFunc) {
	r.HandleMethodNotAllowed = false
	r.NoRoute(slices.Insert(chain, 0, func(c *gin.Context) {
		// The node's probe must not depend on a backend. CONNECT and OPTIONS * have no path.
		if isProbe(c) || !strings.HasPrefix(c.Request.URL.Path, "/") {
			notFound(c)
			c.Abort()
			return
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
func appendingRests(next proxy.BackendFactory) proxy.BackendFactory {
	return func(remote *config.Backend) proxy.Proxy {
		p := next(remote)
		if !isWildcard(remote.ParentEndpoint) && remote.ParentEndpoint != catchAllPath {
			return p
		}
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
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
