// Package doors finds, in a configuration alone, the ways by which the requests of one endpoint can
// reach the backend of another. The engine refuses such requests, and checks, diffs and previews name them.
//
// The router gives a request to one endpoint, but a backend may read it as a request for
// another, whose checks it has then avoided. There are two such side doors:
//
//   - The path is another spelling of a narrower endpoint, as /Admin/users/ or /admin;a/users.
//   - A parameter, a wildcard or the catch-all would make the backend call of an endpoint with checks.
//
// See docs/reference/routes.md.
package doors

import (
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// A Door is one way to a backend: the route of an endpoint, or a call that it makes.
type Door struct {
	Endpoint *config.EndpointConfig
	Method   string
	// Path is the text of Pattern.
	Path    string
	Pattern spelling.Pattern

	// A call also has a backend with its hosts, and the pairs of its query that have no parameter.
	Backend *config.Backend
	Query   url.Values
	hosts   []string
	// renamed marks a call whose path differs from its endpoint's. The backend's route may have
	// other uses, so only the blocks that decide who may call count.
	renamed bool
}

// Name returns the method and the path of an endpoint, as its file has them.
func Name(e *config.EndpointConfig) string {
	return strings.ToUpper(e.Method) + " " + routing.Template(e.Endpoint)
}

// Route returns the door by which clients reach e.
func Route(e *config.EndpointConfig) *Door { return newDoor(e, e.Method, routing.Template(e.Endpoint)) }

func newDoor(e *config.EndpointConfig, method, path string) *Door {
	if routing.ServesSocketIO(e) && !routing.IsWildcard(path) { // its server takes all paths below its own
		path = strings.TrimSuffix(path, "/") + "/*"
	}
	return &Door{Endpoint: e, Method: strings.ToUpper(method), Path: path, Pattern: spelling.Parse(path)}
}

// CallTemplate returns what a backend is asked for. Folders can contain each other, so a file has its whole path.
func CallTemplate(remote *config.Backend) (path, query string) {
	path, query, _ = strings.Cut(routing.Folder(remote)+routing.BackendTemplate(remote), "?")
	return path, query
}

func newCall(from *Door, remote *config.Backend, hosts []string) *Door {
	path, query := CallTemplate(remote)
	if routing.TakesRest(from.Endpoint) {
		path = strings.TrimSuffix(path, "/") + "/*"
	}
	d := newDoor(from.Endpoint, remote.Method, path)
	d.Backend, d.Query, d.renamed = remote, url.Values{}, !d.Pattern.Equal(from.Pattern)
	if routing.Folder(remote) != "" {
		hosts = []string{"file://"}
	} else if hosts == nil {
		hosts = remote.Host
	}
	for _, host := range hosts {
		d.hosts = append(d.hosts, spelling.Host(host))
	}
	pairs, _ := url.ParseQuery(query) // the pairs that parse are enough
	for name, values := range pairs {
		if !strings.Contains(name+values[0], "{") {
			d.Query[name] = values
		}
	}
	return d
}

func (d *Door) sharesHost(other *Door) bool {
	return slices.ContainsFunc(d.hosts, func(host string) bool { return slices.Contains(other.hosts, host) })
}

func (d *Door) sameCall(other *Door) bool {
	return d.Pattern.Equal(other.Pattern) && d.Method == other.Method && d.sharesHost(other) && reflect.DeepEqual(d.Query, other.Query)
}

// A Plan has the doors of one configuration.
type Plan struct {
	routes []*Door
	calls  map[*config.EndpointConfig][]*Door
	// guardedRoutes and guardedCalls are those with checks.
	guardedRoutes, guardedCalls []*Door
}

// NewPlan returns the doors of endpoints that Lura has initialized. hosts may be nil, and else
// replaces the hosts of backends; see krakendfile.File.WrittenHosts.
func NewPlan(endpoints []*config.EndpointConfig, hosts map[*config.Backend][]string) *Plan {
	p := &Plan{calls: map[*config.EndpointConfig][]*Door{}}
	var public []*Door
	for _, e := range endpoints {
		if e.Method == http.MethodHead || e.Method == http.MethodOptions {
			continue
		}
		own := Route(e)
		for _, remote := range e.Backend {
			p.calls[e] = append(p.calls[e], newCall(own, remote, hosts[remote]))
		}
		p.routes = append(p.routes, own)
		if routing.IsCatchAll(e) {
			continue
		}
		if HasChecks(e) {
			p.guardedRoutes = append(p.guardedRoutes, own)
		}
		for _, call := range p.wholeCalls(e) {
			if call.avoidedBy(nil) {
				p.guardedCalls = append(p.guardedCalls, call)
			} else if !HasChecks(e) && !routing.TakesRest(e) {
				public = append(public, call)
			}
		}
	}
	// The file may offer the same call to everybody.
	p.guardedCalls = slices.DeleteFunc(p.guardedCalls, func(d *Door) bool { return slices.ContainsFunc(public, d.sameCall) })
	return p
}

// Unguarded returns the plan of a gateway that refuses no side doors, as KrakenD does.
func (p *Plan) Unguarded() *Plan { return &Plan{routes: p.routes, calls: p.calls} }

// wholeCalls returns the calls whose response is that of e. A part of a merge is not.
func (p *Plan) wholeCalls(e *config.EndpointConfig) []*Door {
	calls := slices.DeleteFunc(slices.Clone(p.calls[e]), func(d *Door) bool { return routing.IsShadow(d.Backend) })
	if len(calls) > 1 && routing.ProxySetting(e.ExtraConfig, "strategy") != "fallback" {
		return nil
	}
	return calls
}

// Side has the doors that the requests of one endpoint must not lead to.
type Side struct {
	Routes []*Door
	Calls  []SideCall
	// Overridable says that backends get headers or parameters that can replace the method or path.
	Overridable bool
}

// A SideCall is a call whose path the client completes, with the calls of other endpoints that it could equal.
type SideCall struct {
	Own    *Door
	Others []*Door
}

// Beside returns the side doors of e.
func (p *Plan) Beside(e *config.EndpointConfig) Side {
	s, anyMethod := Side{Overridable: spelling.ForwardsOverrides(e.HeadersToPass, e.QueryString)}, routing.IsCatchAll(e)
	// reaches reports whether a request through own could be read as one through d.
	reaches := func(own, d *Door) bool {
		overlap, narrower := d.Pattern.Compare(own.Pattern)
		if anyMethod || d.Method == own.Method {
			return narrower
		}
		return overlap && s.Overridable
	}
	from := Route(e)
	for _, d := range p.guardedRoutes {
		if (anyMethod || reaches(from, d)) && d.avoidedBy(e.ExtraConfig) && p.mayCallAlike(from, d) {
			s.Routes = append(s.Routes, d)
		}
	}
	for _, own := range p.calls[e] {
		if !routing.TakesRest(e) && !strings.Contains(own.Path, "{") {
			continue
		}
		call := SideCall{Own: own}
		for _, d := range p.guardedCalls {
			if reaches(own, d) && d.sharesHost(own) && d.avoidedBy(e.ExtraConfig) {
				call.Others = append(call.Others, d)
			}
		}
		if call.Others != nil {
			s.Calls = append(s.Calls, call)
		}
	}
	return s
}

// formats removes the suffixes by which two spellings of a route can differ.
var formats = strings.NewReplacer(".json", "", ".xml", "")

// mayCallAlike reports whether a request that takes the route from, and is spelled like the route
// d, could make one of the calls behind d. Hosts do not settle that, because a server has many names.
func (p *Plan) mayCallAlike(from, d *Door) bool {
	if isRewritten(from.Endpoint) || isRewritten(d.Endpoint) {
		return true
	}
	fill, catchAll := parametersAt(from.Path, d.Path), routing.IsCatchAll(from.Endpoint)
	if catchAll {
		fill = strings.NewReplacer("/*", d.Path)
	}
	for _, own := range p.calls[from.Endpoint] {
		for _, other := range p.calls[d.Endpoint] {
			if catchAll && !own.sharesHost(other) { // the old service may still have a route that has moved
				return true
			}
			asked := spelling.Parse(formats.Replace(own.base() + fill.Replace(own.Path)))
			if overlap, _ := spelling.Parse(formats.Replace(other.base() + other.Path)).Compare(asked); overlap {
				return true
			}
		}
	}
	return false
}

// base returns the path that the host of a call puts before it.
func (d *Door) base() string {
	if len(d.hosts) == 0 {
		return ""
	}
	_, path, _ := strings.Cut(d.hosts[0], "/")
	return "/" + path
}

// parametersAt returns what gives the parameters of a route the values that they have at a path.
// It leaves them open if the segments do not line up.
func parametersAt(template, path string) *strings.Replacer {
	names, values := strings.Split(template, "/"), strings.Split(path, "/")
	var pairs []string
	for i := 0; i < len(names) && len(names) == len(values); i++ {
		if strings.HasPrefix(names[i], "{") && values[i] != "*" {
			pairs = append(pairs, names[i], values[i])
		}
	}
	return strings.NewReplacer(pairs...)
}

// Takes reports whether backends serve a method by the handler of d.
func (d *Door) Takes(method string) bool {
	return method == d.Method || method == http.MethodHead && d.Method == http.MethodGet
}

// Fits reports whether u has the fixed pairs of d's query. Some backends route by them.
func (d *Door) Fits(u *url.URL) bool {
	for name, values := range d.Query {
		if !slices.ContainsFunc(u.Query()[name], func(v string) bool { return strings.EqualFold(v, values[0]) }) {
			return false
		}
	}
	return true
}
