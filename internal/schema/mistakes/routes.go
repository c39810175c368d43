package mistakes

import (
	"net/http"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// This file gives the routes of a file to gin, the router of all three gateways. It panics at those that it cannot tell apart.

// A ginRoute is what a gateway registers for an endpoint, or for itself.
type ginRoute struct {
	method, path string
	// endpoint is nil for the health endpoint.
	endpoint *effective.Endpoint
}

// methods finds the endpoints that the router does not get.
func (f *finder) methods() {
	const remedy = "; write one endpoint for each of GET, POST, PUT, PATCH and DELETE that clients use"

	consequence := ", so no request reaches it"
	if f.File.Gateway == effective.Binnacle {
		consequence = doesNotStart
	}
	for _, e := range f.File.Endpoints {
		// Many files that work have such endpoints beside security/cors or auto_options, and all gateways start with them.
		isTolerated := e.Method() == http.MethodOptions || e.Method() == http.MethodHead
		// How Enterprise routes is not public.
		isUncertain := f.File.Gateway == effective.Enterprise || effective.HasReference(e.Keys["method"])
		switch {
		case e.IsRegistered(), isUncertain:
		case isTolerated:
			f.say(Suspect, e, e.Pointer+"/method", "an endpoint with the method %s is not served, as in KrakenD; security/cors and auto_options answer OPTIONS", e.Method())
		default:
			f.broken(e, e.Pointer+"/method", "method", changes.Phrase{Before: "has an unknown method at ", After: consequence + remedy})
		}
	}
}

// routesOf returns the routes in the order in which a gateway registers them.
func routesOf(f *effective.File) (all []ginRoute) {
	if path := f.HealthPath(); path != "" && !effective.HasReference(path) {
		all = append(all, ginRoute{method: http.MethodGet, path: path})
	}
	var options []ginRoute
	for _, e := range f.Endpoints {
		path := e.Config.Endpoint
		// How Enterprise routes these is not public.
		isOwn := f.Gateway == effective.Enterprise && routing.IsWildcard(path)
		isCatchAll := f.Gateway != effective.Community && routing.IsCatchAll(e.Config)
		if !e.IsRegistered() || isOwn || isCatchAll || effective.HasReference(e.Keys["endpoint"]) {
			continue
		}
		path = routing.GinPath(path)
		all = append(all, ginRoute{e.Method(), path, e})
		if f.AnswersOptions() && !slices.ContainsFunc(options, func(r ginRoute) bool { return r.path == path }) {
			options = append(options, ginRoute{http.MethodOptions, path, e})
		}
	}
	return append(all, options...)
}

// A router registers routes, and serves nothing.
type router struct{ engine *gin.Engine }

// routerWith returns nil if some routes do not fit together.
func routerWith(routes ...ginRoute) *router {
	gin.SetMode(gin.ReleaseMode) // The other modes print each route.
	r := &router{gin.New()}
	for _, one := range routes {
		if !r.takes(one) {
			return nil
		}
	}
	return r
}

// takes adds a route. After a refusal, the router may be damaged.
func (r *router) takes(one ginRoute) (ok bool) {
	defer func() { ok = recover() == nil }()
	r.engine.Handle(one.method, one.path, func(*gin.Context) {})
	return true
}

// routes finds the endpoints at which the gateway stops its start.
func (f *finder) routes() {
	// Each refusal costs a new router, and one fails the file.
	const maxRefused = 100

	isRefused := map[*effective.Endpoint]bool{}
	for _, e := range f.File.Endpoints {
		if feature := EnterpriseRouting(e); feature != "" && f.File.Gateway == effective.Community && e.IsRegistered() {
			isRefused[e] = true
			p := changes.Phrase{Before: "has " + feature + " at ", After: ", with which the Community Edition does not start; if Enterprise runs the file, give --gateway enterprise"}
			f.broken(e, e.Pointer, feature, p)
		}
	}
	var taken []ginRoute
	r := routerWith()
	for _, one := range routesOf(f.File) {
		switch {
		case isRefused[one.endpoint], len(isRefused) >= maxRefused:
		case r.takes(one):
			taken = append(taken, one)
		default:
			if one.endpoint != nil {
				isRefused[one.endpoint] = true
				f.broken(one.endpoint, one.endpoint.Pointer, "route", describeRefusal(one, taken))
			}
			r = routerWith(taken...)
		}
	}
}

func describeRefusal(refused ginRoute, taken []ginRoute) changes.Phrase {
	i := slices.IndexFunc(taken, func(other ginRoute) bool { return other.method == refused.method && routerWith(other, refused) == nil })
	if i < 0 || routerWith(refused) == nil {
		return changes.Phrase{Before: "has a path at ", After: " that the router cannot read" + doesNotStart + "; a segment can have one parameter"}
	}
	switch other := taken[i]; {
	case other.endpoint == nil:
		return changes.Phrase{Before: "has ", After: " in the place of the health endpoint" + doesNotStart}
	case other.path == refused.path:
		return changes.Phrase{Before: "has ", After: " twice" + doesNotStart}
	case refused.method == http.MethodOptions:
		return changes.Phrase{Before: "has ", After: " beside " + other.endpoint.Name + " and auto_options" + doesNotStart + sameNames}
	case routing.IsWildcard(other.endpoint.Config.Endpoint), routing.IsWildcard(refused.endpoint.Config.Endpoint):
		return changes.Phrase{Before: "has ", After: " beside " + other.endpoint.Name + doesNotStart + "; a wildcard takes all paths below it"}
	default:
		return changes.Phrase{Before: "has ", After: " beside " + other.endpoint.Name + doesNotStart + sameNames}
	}
}

const sameNames = "; parameters in the same place need the same name"

// EnterpriseRouting names the way of routing by which an endpoint needs KrakenD Enterprise, or returns "".
func EnterpriseRouting(e *effective.Endpoint) string {
	isDynamic := func(c *effective.Call) bool {
		return strings.Contains(c.Config.URLPattern, "-input_headers.") || strings.Contains(c.Config.URLPattern, "-input_query_strings.")
	}
	switch {
	case routing.IsWildcard(e.Config.Endpoint):
		return "a wildcard"
	case slices.ContainsFunc(e.Calls, isDynamic): // Read has replaced the braces.
		return "routing by a header or a query string"
	}
	return ""
}
