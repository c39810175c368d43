package engine

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// dropUnmatchedParams removes the parameters that gin keeps from a route that matched in part.
func dropUnmatchedParams(c *gin.Context) {
	if c.FullPath() == "" {
		c.Params = nil
	}
}

// filledHeaders returns the headers that an authenticator of any endpoint fills.
func filledHeaders(endpoints []*config.EndpointConfig) (names []string) {
	for auth := range table.Auths {
		for _, e := range endpoints {
			if auth.Fills == nil {
				break
			}
			for _, name := range auth.Fills(e) {
				if !strings.EqualFold(name, "Authorization") {
					names = append(names, http.CanonicalHeaderKey(name))
				}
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
		if request.IsProbe(c) || !strings.HasPrefix(c.Request.URL.Path, "/") {
			notFound(c)
			c.Abort()
			return
		}
		spelling.RemoveHeaders(c.Request.Header, trusted...)
		c.Params = gin.Params{{Key: methodParam, Value: c.Request.Method}, {Value: c.Request.URL.Path}}
		c.Status(http.StatusOK) // gin has set 404
		c.Next()
		c.Writer.WriteHeaderNow() // or gin adds its own text to an empty 404
	})...)
}

// withCapitalMethods lets a router with a catch-all see a method as the backend will, because
// Lura sends it in capitals.
func withCapitalMethods(endpoints []*config.EndpointConfig, router http.Handler) http.Handler {
	if !slices.ContainsFunc(endpoints, routing.IsCatchAll) {
		return router
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if method := strings.ToUpper(r.Method); method != r.Method {
			r = new(*r)
			r.Method = method
		}
		router.ServeHTTP(w, r)
	})
}

type takesHead map[*config.EndpointConfig]bool

// headTakers returns the GET endpoints that also serve HEAD: those whose checks the catch-all would
// leave out, and the narrower ones whose requests would go to those.
func headTakers(env *module.Env) takesHead {
	endpoints := env.Config.Endpoints
	if !slices.ContainsFunc(endpoints, routing.IsCatchAll) {
		return nil
	}
	var gets, checked []*doors.Door
	for _, e := range endpoints {
		if d := doors.Route(e); d.Method == http.MethodGet && !routing.IsCatchAll(e) {
			gets = append(gets, d)
			if doors.HasChecks(e) {
				checked = append(checked, d)
			}
		}
	}
	takers := takesHead{}
	for _, d := range gets {
		takers[d.Endpoint] = slices.ContainsFunc(checked, func(other *doors.Door) bool {
			_, narrower := d.Pattern.Compare(other.Pattern)
			return other == d || narrower && strings.Count(d.Endpoint.Endpoint, "/") == strings.Count(other.Endpoint.Endpoint, "/")
		})
	}
	return takers
}

// askForHead lets a no-op backend get HEAD, and so spares it the body.
func askForHead(c *gin.Context) {
	c.Params = slices.Insert(c.Params, 0, gin.Param{Key: methodParam, Value: http.MethodHead})
}

// relocating keeps the redirects of the catch-all's backend on the gateway. The backend builds
// them from its own Host, which clients may be unable to reach.
func relocating(remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		prefix := strings.TrimSuffix(r.URL.EscapedPath(), r.Params[restParam])
		resp, err := next(ctx, r)
		if resp == nil || len(resp.Metadata.Headers["Location"]) != 1 {
			return resp, err
		}
		to, invalid := url.Parse(resp.Metadata.Headers["Location"][0])
		if invalid != nil || !routing.SameServer(request.CalledURL(ctx, remote, r.URL), to) {
			return resp, err
		}
		// With two slashes, the path would name a host.
		if path, ok := strings.CutPrefix(to.RequestURI(), prefix); ok && strings.HasPrefix(path, "/") && !strings.HasPrefix(path, "//") {
			resp.Metadata.Headers["Location"] = []string{path + (&url.URL{Fragment: to.Fragment, RawFragment: to.RawFragment}).String()}
		}
		return resp, err
	}
}
