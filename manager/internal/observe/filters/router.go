package filters

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A router has the routes among which one group chooses for one method, and says of each whether it is
// configured today. The gateway's own router cannot hold them, because past routes may conflict.
type router map[string]bool

type routerID struct {
	group  binnacle.Group
	method string
}

type routers map[routerID]router

func (all routers) add(g binnacle.Group, e filter.Endpoint, configured bool) {
	id := routerID{g, e.Method}
	if all[id] == nil {
		all[id] = router{}
	}
	all[id][e.Route] = all[id][e.Route] || configured
}

// each yields the method and the route of each endpoint.
func (all routers) each(yield func(method, route string) bool) {
	for id, routes := range all {
		for route := range routes {
			if !yield(id.method, route) {
				return
			}
		}
	}
}

func (all routers) has(matches func(method, route string) bool) bool {
	for method, route := range all.each {
		if matches(method, route) {
			return true
		}
	}
	return false
}

func (all routers) ofGroups(groups filter.Set[binnacle.Group]) routers {
	some := maps.Clone(all)
	maps.DeleteFunc(some, func(id routerID, _ router) bool { return !groups.Has(id.group) })
	return some
}

// interpret returns either the endpoints or the prefixes that a typed value stands for.
func (all routers) interpret(typed filter.Endpoint, methods filter.Set[string]) []filter.Endpoint {
	path := pathOf(typed.Route)
	if typed.IsPrefix || routing.IsWildcard(path) {
		return all.prefixes(typed.Method, strings.TrimRight(path, "*"))
	}
	// The gateway redirects a path that differs from an endpoint by a trailing slash or by case.
	other, hadSlash := strings.CutSuffix(path, "/")
	if !hadSlash {
		other += "/"
	}
	for _, same := range []sameText{exactly, strings.EqualFold} {
		for _, spelling := range []string{path, other} {
			if found := all.endpoints(typed.Method, methods, strings.Split(spelling, "/"), same); found != nil {
				return found
			}
		}
	}
	catchAll := filter.Endpoint{Route: routing.CatchAllPath}
	isConcrete := strings.HasPrefix(path, "/") && !slices.ContainsFunc(strings.Split(path, "/"), isPlaceholder)
	if isConcrete && all.has(catchAll.Matches) {
		catchAll.Method = typed.Method
		return []filter.Endpoint{catchAll}
	}
	return nil
}

// endpoints returns what the routers of some methods pick for a path. A result has the typed method,
// which may be empty, unless its route also serves a method for which another was picked.
func (all routers) endpoints(typedMethod string, methods filter.Set[string], path []string, same sameText) (found []filter.Endpoint) {
	picked := map[filter.Endpoint]bool{}
	for id, routes := range all {
		if methods.Has(id.method) {
			for _, route := range routes.pick(path, same) {
				picked[filter.Endpoint{Method: id.method, Route: route}] = true
			}
		}
	}
	for e := range picked {
		needsMethod := all.has(func(method, route string) bool {
			return route == e.Route && methods.Has(method) && !picked[filter.Endpoint{Method: method, Route: route}]
		})
		if !needsMethod {
			e.Method = typedMethod
		}
		found = append(found, e)
	}
	return found
}

// pick returns the route that fits a path best. If that is no longer configured, the one that has taken its
// place is returned too.
func (routes router) pick(path []string, same sameText) (picked []string) {
	var best, bestConfigured []fit
	fitting := map[string][]fit{}
	for route, configured := range routes {
		fits := fitsOf(route, path, same)
		if fits == nil {
			continue
		}
		fitting[route] = fits
		if slices.Compare(fits, best) > 0 {
			best = fits
		}
		if configured && slices.Compare(fits, bestConfigured) > 0 {
			bestConfigured = fits
		}
	}
	for route, fits := range fitting {
		if slices.Equal(fits, best) || slices.Equal(fits, bestConfigured) {
			picked = append(picked, route)
		}
	}
	return picked
}

// prefixes returns a prefix as the routes spell it, such as /users/{id}/ for /users/7/.
func (all routers) prefixes(method, prefix string) (found []filter.Endpoint) {
	literal := filter.Endpoint{Method: method, Route: cmp.Or(prefix, "/"), IsPrefix: true}
	if all.has(literal.Matches) {
		return []filter.Endpoint{literal}
	}
	typed := strings.Split(prefix, "/")
	last := len(typed) - 1
	for known, route := range all.each {
		segments := strings.Split(route, "/")
		if len(segments) <= last || fitsOf(strings.Join(segments[:last], "/"), typed[:last], exactly) == nil {
			continue
		}
		if !isPlaceholder(typed[last]) || !isPlaceholder(segments[last]) {
			segments[last] = typed[last]
		}
		e := filter.Endpoint{Method: method, Route: strings.Join(segments[:last+1], "/"), IsPrefix: true}
		if e.Matches(known, route) {
			found = append(found, e)
		}
	}
	return found
}

// nearest returns the known value that is most like a typed one, or "". The typed segments stand in for the
// parameters of each route, so /ordrs/7 is one typo from /orders/{id}.
func (all routers) nearest(typed filter.Endpoint) string {
	path, star := strings.CutSuffix(pathOf(typed.Route), "*")
	segments := strings.Split(path, "/")
	candidates := map[string][]filter.Endpoint{}
	for method, route := range all.each {
		filled := strings.Split(route, "/")
		if (star || typed.IsPrefix) && len(filled) >= len(segments) {
			filled = filled[:len(segments)]
			if strings.HasSuffix(path, "/") {
				filled[len(filled)-1] = ""
			}
			route = strings.Join(filled, "/")
		}
		for i := range min(len(filled), len(segments)) {
			if isPlaceholder(filled[i]) && segments[i] != "" {
				filled[i] = segments[i]
			}
		}
		text := strings.Join(filled, "/")
		candidates[text] = append(candidates[text], filter.Endpoint{Method: method, Route: route})
	}
	text := words.Nearest(path, maps.Keys(candidates))
	if text == "" {
		return ""
	}
	near := slices.MinFunc(candidates[text], func(a, b filter.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method)) // Letters sort before a parameter.
	})
	withTypedMethod := filter.Endpoint{Method: typed.Method, Route: near.Route}
	onlyMethodDiffers := text == path
	if !onlyMethodDiffers && (typed.Method == "" || slices.Contains(candidates[text], withTypedMethod)) {
		near = withTypedMethod
	}
	if star && !routing.IsWildcard(near.Route) {
		near.Route += "*"
	}
	return near.String()
}
