package engine

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/staticfiles"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// The router gives a request to one endpoint, but a backend may read it as a request for
// another, whose checks it has then avoided. There are two such side doors:
//
//   - The path is another spelling of a narrower endpoint, as /Admin/users/ or /admin;a/users.
//   - A parameter, a wildcard or the catch-all would make the backend call of an endpoint with checks.
//
// This file refuses both. See docs/reference/routes.md.

// door is one way to a backend: the route of an endpoint, or a call that it makes.
type door struct {
	endpoint *config.EndpointConfig
	method   string
	pattern  spelling.Pattern
	// A call also has hosts, and the pairs of its query that have no parameter.
	hosts []string
	query url.Values
	// renamed marks a call whose path differs from its endpoint's. The backend's route may have
	// other uses, so only the blocks that decide who may call count.
	renamed bool
}

func routeDoor(e *config.EndpointConfig) *door {
	return &door{endpoint: e, method: strings.ToUpper(e.Method), pattern: patternOf(e, routing.Template(e.Endpoint))}
}

// patternOf parses a path of e. A server for Socket.IO takes all paths below its own.
func patternOf(e *config.EndpointConfig, path string) spelling.Pattern {
	if routing.ServesSocketIO(e) && !routing.IsWildcard(path) {
		path += "/*"
	}
	return spelling.Parse(path)
}

// callTemplate returns what a backend is asked for. Folders can contain each other, so a file has its whole path.
func callTemplate(remote *config.Backend) string {
	return staticfiles.Root(remote) + routing.BackendTemplate(remote)
}

func callDoor(e *config.EndpointConfig, remote *config.Backend) *door {
	path, query, _ := strings.Cut(callTemplate(remote), "?")
	if routing.TakesRest(e) {
		path = strings.TrimSuffix(path, "/") + "/*"
	}
	d := &door{endpoint: e, method: strings.ToUpper(remote.Method), pattern: patternOf(e, path), query: url.Values{}}
	for _, host := range remote.Host {
		d.hosts = append(d.hosts, spelling.Host(host))
	}
	d.renamed = !d.pattern.Equal(routeDoor(e).pattern)
	pairs, _ := url.ParseQuery(query) // the pairs that parse are enough
	for name, values := range pairs {
		if !strings.Contains(name+values[0], "{") {
			d.query[name] = values
		}
	}
	return d
}

// doors are those of a configuration that need guarding.
type doors struct{ routes, calls []*door }

func doorsOf(env *module.Env) (all doors) {
	var public []*door
	for _, e := range env.Config.Endpoints {
		if routing.IsCatchAll(e) || e.Method == http.MethodHead || e.Method == http.MethodOptions {
			continue
		}
		if hasChecks(e) {
			all.routes = append(all.routes, routeDoor(e))
		}
		backends := slices.DeleteFunc(slices.Clone(e.Backend), routing.IsShadow)
		if len(backends) > 1 && !proxyblock.HasFallback(e) { // a part of a merge is not the endpoint
			continue
		}
		for _, remote := range backends {
			if call := callDoor(e, remote); call.avoidedBy(nil) {
				all.calls = append(all.calls, call)
			} else if !hasChecks(e) && !routing.TakesRest(e) {
				public = append(public, call)
			}
		}
	}
	all.calls = slices.DeleteFunc(all.calls, func(d *door) bool { // the file offers the same call to everybody
		return slices.ContainsFunc(public, func(p *door) bool {
			return p.pattern.Equal(d.pattern) && p.method == d.method && p.sharesHost(d) && reflect.DeepEqual(p.query, d.query)
		})
	})
	return all
}

func (d *door) sharesHost(other *door) bool {
	return slices.ContainsFunc(d.hosts, func(host string) bool { return slices.Contains(other.hosts, host) })
}

// hasChecks reports whether e can refuse a request, or withholds fields of a response.
func hasChecks(e *config.EndpointConfig) bool { return (&door{endpoint: e}).avoidedBy(nil) }

// avoidedBy reports whether a request that has passed the blocks in own could still fail a check of d.
func (d *door) avoidedBy(own config.ExtraConfig) bool {
	checks := module.Guards
	if d.renamed {
		checks = module.Restricts
	}
	for n, block := range table.Blocks(d.endpoint.ExtraConfig, module.AnyLevel) {
		if n.Is(checks) && !blocks.Find(n.Name).Implies(own[n.Key()], block) {
			return true
		}
	}
	return slices.ContainsFunc(d.endpoint.Backend, func(r *config.Backend) bool {
		return !d.renamed && (len(r.AllowList)+len(r.DenyList) > 0 || table.Has(r.ExtraConfig, module.AtBackend, module.Restricts))
	})
}

// sideDoors are the doors that the requests of one endpoint must not lead to.
type sideDoors struct {
	routes *spelling.Index[*door] // nil if there are none
	calls  []guardedCall
	// overridable says that backends get headers or parameters that can replace the method or path.
	overridable bool
}

// guardedCall is a call whose path the client completes, and the calls of other endpoints that it could equal.
type guardedCall struct {
	method string // empty for the catch-all, which passes on that of the client
	prefix string // the path of url_pattern
	others *spelling.Index[*door]
}

// guardDoors returns a handler that keeps the requests of e from side doors, or nil if it has none.
// It follows takeRest.
func guardDoors(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	all := module.Once(env, doorsOf)
	s, anyMethod := &sideDoors{overridable: spelling.ForwardsOverrides(e.HeadersToPass, e.QueryString)}, routing.IsCatchAll(e)
	// reaches reports whether a request through own could be read as one through d.
	reaches := func(own, d *door) bool {
		overlap, narrower := d.pattern.Compare(own.pattern)
		if anyMethod || d.method == own.method {
			return narrower
		}
		return overlap && s.overridable
	}
	route := routeDoor(e)
	s.routes = indexOf(all.routes, func(d *door) bool { return (anyMethod || reaches(route, d)) && d.avoidedBy(e.ExtraConfig) })
	for _, remote := range e.Backend {
		if !routing.TakesRest(e) && pathParams(remote) == nil {
			continue
		}
		own := callDoor(e, remote)
		call := guardedCall{others: indexOf(all.calls, func(d *door) bool { return reaches(own, d) && d.sharesHost(own) && d.avoidedBy(e.ExtraConfig) })}
		if call.prefix, _, _ = strings.Cut(callTemplate(remote), "?"); !anyMethod {
			call.method = own.method
		}
		if call.others != nil {
			s.calls = append(s.calls, call)
		}
	}
	if s.routes == nil && s.calls == nil {
		return nil
	}
	return s.refuse
}

// indexOf returns an index of the wanted doors, or nil if there are none.
func indexOf(doors []*door, wanted func(*door) bool) (index *spelling.Index[*door]) {
	for _, d := range doors {
		if wanted(d) {
			index = cmp.Or(index, new(spelling.Index[*door]))
			index.Add(d.pattern, d)
		}
	}
	return index
}

func (s *sideDoors) refuse(c *gin.Context) {
	d := s.find(c)
	if d == nil {
		return
	}
	e := d.endpoint
	request.Fail(c, reason.BadRequest, fmt.Errorf("a backend could read the request as the endpoint %s %s, whose checks it has not passed", strings.ToUpper(e.Method), routing.Template(e.Endpoint)))
	c.String(http.StatusBadRequest, "error: the request could be read as one for another endpoint")
	c.Abort()
}

// find returns the side door that a request leads to, or nil.
func (s *sideDoors) find(c *gin.Context) *door {
	var methods, paths []string
	if s.overridable {
		methods, paths = spelling.Overrides(c.Request)
	}
	search := func(index *spelling.Index[*door], method, path string) *door {
		wanted := func(d *door) bool {
			return (d.takes(method) || slices.ContainsFunc(methods, d.takes)) && d.fits(c.Request.URL)
		}
		d, _ := index.Find(path, wanted)
		for i := 0; d == nil && i < len(paths); i++ {
			d, _ = index.Find(paths[i], wanted)
		}
		return d
	}
	if s.routes != nil {
		if d := search(s.routes, c.Request.Method, spelling.Path(c.Request.URL)); d != nil {
			return d
		}
	}
	for _, call := range s.calls {
		path := strings.TrimSuffix(call.prefix, "/")
		for _, p := range c.Params {
			if strings.Contains(path, "{") {
				path = strings.ReplaceAll(path, "{"+p.Key+"}", p.Value)
			}
		}
		if d := search(call.others, cmp.Or(call.method, c.Request.Method), path+c.Param(restParam)); d != nil {
			return d
		}
	}
	return nil
}

// takes reports whether backends serve a method by the handler of d.
func (d *door) takes(method string) bool {
	return method == d.method || method == http.MethodHead && d.method == http.MethodGet
}

// fits reports whether u has the fixed pairs of d's query. Some backends route by them.
func (d *door) fits(u *url.URL) bool {
	for name, values := range d.query {
		if !slices.ContainsFunc(u.Query()[name], func(v string) bool { return strings.EqualFold(v, values[0]) }) {
			return false
		}
	}
	return true
}
