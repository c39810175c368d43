package doors

import (
	"fmt"
	"net/url"
	"slices"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// A Closure is a kind of request that an endpoint refuses as a side door.
type Closure struct {
	Endpoint *config.EndpointConfig
	// Door is the route or the call of the endpoint that has the checks.
	Door *Door
}

// String describes the refused requests.
func (c Closure) String() string {
	if c.Door.Backend == nil {
		return "other spellings of " + Name(c.Door.Endpoint) + ", as in another case or with .json"
	}
	return fmt.Sprintf("requests that would call %s %s, which %s protects", c.Door.Method, c.Door.Path, Name(c.Door.Endpoint))
}

// Closures returns the side doors of e that a client can meet without disguising a separator or a method.
func (s Side) Closures(e *config.EndpointConfig) (all []Closure) {
	from, catchAll := Route(e), routing.IsCatchAll(e)
	for _, d := range s.Routes {
		if catchAll || d.Method == from.Method && d.Pattern.Meets(from.Pattern) {
			all = append(all, Closure{e, d})
		}
	}
	for _, call := range s.Calls {
		asAsked := !call.Own.renamed || catchAll && call.Own.Path == "/*"
		for _, d := range call.Others {
			// If neither call is renamed, the router gives the plain spelling to the other endpoint.
			if (d.renamed || !asAsked) && (catchAll || d.Method == call.Own.Method) && d.Pattern.Meets(call.Own.Pattern) {
				all = append(all, Closure{e, d})
			}
		}
	}
	return all
}

func identity(e *config.EndpointConfig) string { return route.Identity(Name(e)) }

func (p *Plan) byIdentity() map[string]*config.EndpointConfig {
	all := map[string]*config.EndpointConfig{}
	for _, d := range p.routes {
		all[identity(d.Endpoint)] = d.Endpoint
	}
	return all
}

// NewClosures returns what the endpoints of p refuse, and served under before.
func (p *Plan) NewClosures(before *Plan) (found []Closure) {
	old := before.byIdentity()
	for _, d := range p.routes {
		was := old[identity(d.Endpoint)]
		closures := p.Beside(d.Endpoint).Closures(d.Endpoint)
		if was == nil || closures == nil {
			continue
		}
		earlier := before.Beside(was).Closures(was)
		found = append(found, slices.DeleteFunc(closures, func(c Closure) bool {
			return slices.ContainsFunc(earlier, func(e Closure) bool {
				return e.Door.Pattern.Equal(c.Door.Pattern) && e.Door.Method == c.Door.Method && (e.Door.Backend == nil) == (c.Door.Backend == nil)
			})
		})...)
	}
	return found
}

// indexOf returns a function that selects among some doors, in their order, at least those that meet another one.
func indexOf(all []*Door) func(*Door) []*Door {
	index := spelling.NewHeadIndex(all, func(d *Door) spelling.Pattern { return d.Pattern })
	return func(d *Door) (near []*Door) {
		for _, i := range index.Near(d.Pattern) {
			near = append(near, all[i])
		}
		return near
	}
}

// A Takeover is a new endpoint that gets requests of an old one.
type Takeover struct{ New, Old *config.EndpointConfig }

// Takeovers returns those since before. The catch-all loses only what no other endpoint had.
func (p *Plan) Takeovers(before *Plan) (found []Takeover) {
	old, kept := before.byIdentity(), p.byIdentity()
	near := indexOf(before.routes)
	for _, d := range p.routes {
		if old[identity(d.Endpoint)] != nil || routing.IsCatchAll(d.Endpoint) {
			continue
		}
		n := len(found)
		for _, was := range near(d) {
			if _, narrower := d.Pattern.Compare(was.Pattern); narrower && d.Method == was.Method && d.Pattern.Meets(was.Pattern) && kept[identity(was.Endpoint)] != nil {
				found = append(found, Takeover{d.Endpoint, was.Endpoint})
			}
		}
		if was := old[routing.CatchAllPath]; len(found) == n && was != nil && kept[routing.CatchAllPath] != nil {
			found = append(found, Takeover{d.Endpoint, was})
		}
	}
	return found
}

// An Exposure is an endpoint that makes the call of an old one, which may be itself, without its protection.
type Exposure struct {
	New, Old *config.EndpointConfig
	// Lacks names blocks and filters.
	Lacks []string
}

// Exposures returns those since before, at most one for each call.
func (p *Plan) Exposures(before *Plan) (found []Exposure) {
	var all []*Door
	byEndpoint := map[string][]*Door{}
	for _, d := range before.routes {
		all = append(all, before.calls[d.Endpoint]...)
		byEndpoint[identity(d.Endpoint)] = append(byEndpoint[identity(d.Endpoint)], before.calls[d.Endpoint]...)
	}
	near := indexOf(all)
	for _, d := range p.routes {
		own := p.predecessors(p.calls[d.Endpoint], byEndpoint[identity(d.Endpoint)])
		for _, call := range p.calls[d.Endpoint] {
			earlier := []*Door{own[call]}
			if own[call] == nil {
				earlier = near(call)
			}
			for _, was := range earlier {
				if lacks := p.lacks(call, was); lacks != nil {
					found = append(found, Exposure{d.Endpoint, was.Endpoint, lacks})
					break
				}
			}
		}
	}
	return found
}

// predecessors pairs the calls of an endpoint with those that it made before. It can make one call twice, with other
// filters. So those that are protected alike are paired first, and an old call is taken again only if none is left.
func (p *Plan) predecessors(calls, old []*Door) map[*Door]*Door {
	pairs := map[*Door]*Door{}
	isTaken := map[*Door]bool{}
	isSame := func(call, was *Door) bool { return was.sameCall(call) && was.Backend.Group == call.Backend.Group }
	for _, matches := range []func(call, was *Door) bool{
		func(call, was *Door) bool {
			return !isTaken[was] && p.lacks(call, was) == nil && p.lacks(was, call) == nil
		},
		func(_, was *Door) bool { return !isTaken[was] },
		func(_, _ *Door) bool { return true },
	} {
		for _, call := range calls {
			i := slices.IndexFunc(old, func(was *Door) bool { return isSame(call, was) && matches(call, was) })
			if pairs[call] == nil && i >= 0 {
				pairs[call] = old[i]
				isTaken[old[i]] = true
			}
		}
	}
	return pairs
}

// lacks names the protections of the call was that a client avoids by a call of p.
func (p *Plan) lacks(call, was *Door) []string {
	if !call.includes(was) || routing.IsShadow(was.Backend) || routing.IsShadow(call.Backend) {
		return nil
	}
	_, narrower := was.Pattern.Compare(call.Pattern)
	if narrower && slices.ContainsFunc(p.guardedCalls, func(d *Door) bool { return d.sameCall(was) && d.avoidedBy(call.Endpoint.ExtraConfig) }) {
		return nil // it is refused as a side door
	}
	checks := slices.Concat(Unmet(was.Endpoint, call.Endpoint.ExtraConfig), unmet(was.Backend.ExtraConfig, call.Backend.ExtraConfig, restrictsCalls))
	if identity(was.Endpoint) == identity(call.Endpoint) { // a diff shows how its blocks have changed
		checks = slices.DeleteFunc(checks, func(name string) bool {
			b := blocks.Find(name)
			return b.In(call.Endpoint.ExtraConfig) != nil || b.AtBackend && b.In(call.Backend.ExtraConfig) != nil
		})
	}
	return slices.Concat(checks, was.lostFilters(call))
}

// includes reports whether a client can make the call other through the call d. A further pair in
// the query makes no other call. A further literal in the path does: /users/count is not /users/{id}.
func (d *Door) includes(other *Door) bool {
	if !d.sharesHost(other) || d.Method != other.Method && !routing.IsCatchAll(d.Endpoint) || !d.Pattern.Meets(other.Pattern) {
		return false
	}
	_, narrower := d.Pattern.Compare(other.Pattern)
	_, wider := other.Pattern.Compare(d.Pattern)
	return wider || !narrower && other.Fits(&url.URL{RawQuery: d.Query.Encode()})
}
