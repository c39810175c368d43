package engine

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/try"
)

// This file connects package try to the engine.

// exampleCallsPerSecond limits the backend calls of the examples that one node runs.
const exampleCallsPerSecond = 10

// Trial is a configuration that is built without its side effects, as for a preview. It serves
// tried requests and examples, and lives until Close. The process must have called InterceptScriptCalls.
type Trial struct {
	gateway *try.Gateway
	service isolated
	// endpoints are by their routes.
	endpoints map[string]isolated
	options   buildOptions
	release   func()
}

// NewTrial builds c. credentials are those of the group's list. If c is at fault, the error is a *BuildError.
func NewTrial(ctx context.Context, c PreviewConfig, credentials []api.Credential) (*Trial, error) {
	if _, ok := http.DefaultClient.Transport.(*preview.Transport); !ok {
		return nil, errors.New("the calls of scripts are not intercepted")
	}
	t := new(Trial)
	t.options, t.release = candidateOptions(credentials)
	parsed, err := t.read(c)
	if err == nil {
		err = t.build(ctx, c, parsed)
	}
	return t, err
}

// Close ends the background work of t, such as fetching key sets. It does not wait for it.
func (t *Trial) Close() { t.release() }

func (t *Trial) read(c PreviewConfig) (*Config, error) {
	parsed, err := Parse(c.Raw)
	if err != nil {
		return nil, err
	}
	t.service, t.endpoints = isolate(&parsed.file.Config)
	for _, e := range parsed.file.Config.Endpoints {
		if t.endpoints[routeOf(previewName(e))].reachesOut != "" {
			for _, remote := range e.Backend { // the removed block may have stood in for a host
				remote.Host, remote.SD = []string{"http://isolated.invalid"}, ""
			}
		}
	}
	return parsed, nil
}

func (t *Trial) build(ctx context.Context, c PreviewConfig, parsed *Config) error {
	o := t.options
	o.tried = new(try.Gateway)
	if _, err := buildForPreview(ctx, c, parsed, o); err != nil {
		return err
	}
	t.gateway = o.tried
	return nil
}

// Try serves one request and explains it. An error says what is wrong with the request.
func (t *Trial) Try(ctx context.Context, r api.TryRequest) (api.TryResult, error) {
	return t.gateway.Try(ctx, r)
}

// ExampleOptions say how examples run.
type ExampleOptions struct {
	// LiveCalls sends the reads for which an example gives no response. Paced limits their rate.
	LiveCalls, Paced bool
	// Baseline ran before, or is nil. An unchanged example that fails under it in the same way is untested.
	Baseline *PreviewConfig
}

// Examples runs the examples of all endpoints. Those that have not ended with ctx are untested.
func (t *Trial) Examples(ctx context.Context, o ExampleOptions) []api.ExampleResult {
	s := try.Suite{Gateway: t.gateway, Examples: try.Examples(t.gateway.File), LiveCalls: o.LiveCalls}
	if o.Paced {
		s.Rate = exampleCallsPerSecond
	}
	was := (&Trial{options: t.options})
	if o.Baseline != nil {
		if parsed, err := was.read(*o.Baseline); err == nil {
			pairExamples(try.Examples(parsed.file), s.Examples, func(route string) bool {
				return was.service.text == t.service.text && was.endpoints[route].text == t.endpoints[route].text
			})
			s.Baseline = sync.OnceValue(func() *try.Gateway {
				_ = was.build(ctx, *o.Baseline, parsed) // without it, nothing is excused
				return was.gateway
			})
		}
	}
	return s.Run(ctx)
}

// pairExamples sets Before and Unchanged in the examples that are as they were.
func pairExamples(was, is []try.Example, unchanged func(route string) bool) {
	before := map[string][]try.Example{}
	for _, e := range was {
		route := routeOf(previewName(e.Endpoint))
		before[route] = append(before[route], e)
	}
	for i, e := range is {
		route := routeOf(previewName(e.Endpoint))
		if at := slices.IndexFunc(before[route], e.Same); at >= 0 {
			is[i].Before, is[i].Unchanged = &before[route][at], unchanged(route)
		}
	}
}

// unchangedIn returns a function that reports whether a preview's candidate leaves a route as it is.
func unchangedIn(endpoints []api.PreviewEndpoint) func(route string) bool {
	unchanged := map[string]bool{}
	for _, e := range endpoints {
		unchanged[routeOf(e.Endpoint)] = e.Change == ""
	}
	return func(route string) bool { return unchanged[route] }
}

// RunExamples runs the candidate's examples in at most half of the preview's time. Call it before
// Run, whose reports then have their results.
func (p *Preview) RunExamples(ctx context.Context, o api.PreviewOrder) {
	s, endpoints := p.examples, p.comparer.Endpoints
	ctx, cancel := context.WithTimeout(ctx, min(api.TryTimeout, time.Duration(o.Seconds*float64(time.Second))/2))
	defer cancel()
	s.LiveCalls = o.LiveCalls
	byRoute := map[string][]api.ExampleResult{}
	for i, r := range s.Run(ctx) {
		route := routeOf(previewName(s.Examples[i].Endpoint))
		byRoute[route] = append(byRoute[route], r)
	}
	for i := range endpoints {
		e, route := &endpoints[i], routeOf(endpoints[i].Endpoint)
		e.Examples = byRoute[route]
		if e.Change == api.PreviewAdded && len(e.Examples) > 0 && !slices.ContainsFunc(e.Examples, func(r api.ExampleResult) bool { return r.Live }) {
			e.Untested = append(e.Untested, p.unproven[route]...)
		}
	}
}

// unprovenCalls names, by route, what neither a given response nor the running configuration shows of
// a candidate's calls: that a new host is the right one, or that a host responds within a shorter time.
func unprovenCalls(running, candidate *config.ServiceConfig) map[string][]string {
	shortest := map[string]time.Duration{} // timeouts by host
	for _, e := range running.Endpoints {
		for _, remote := range e.Backend {
			for _, host := range remote.Host {
				shortest[host] = min(cmp.Or(shortest[host], e.Timeout), e.Timeout)
			}
		}
	}
	unproven := map[string][]string{}
	for _, e := range candidate.Endpoints {
		calls := func(such func(host string) bool) bool {
			return slices.ContainsFunc(e.Backend, func(remote *config.Backend) bool { return slices.ContainsFunc(remote.Host, such) })
		}
		route := routeOf(previewName(e))
		if calls(func(host string) bool { return shortest[host] == 0 }) {
			unproven[route] = append(unproven[route], "a new host that no example has called")
		}
		if calls(func(host string) bool { return e.Timeout < shortest[host] }) {
			unproven[route] = append(unproven[route], "a timeout that is shorter than any other for its host")
		}
	}
	return unproven
}

// withTry adds the steps by which a try follows its request to the chain of an isolated build.
func withTry(chain []module.Step, g *try.Gateway) []module.Step {
	chain = slices.Insert(chain, slices.IndexFunc(chain, func(s module.Step) bool { return s.Phase == module.Charge }), module.Step{Handler: g.Stateless})
	chain = slices.Insert(chain, slices.IndexFunc(chain, func(s module.Step) bool { return s.Phase == module.Count }), module.Step{Filter: try.Matched})
	chain = slices.Insert(chain, slices.IndexFunc(chain, func(s module.Step) bool { return s.Phase == module.Accept }), module.Step{Proxy: try.Confined})
	return slices.Insert(chain, slices.IndexFunc(chain, func(s module.Step) bool { return s.Phase == module.Balance }), module.Step{Transport: try.Signed})
}

// keepPlaces runs remove, which removes endpoints from c. The others keep their places in the file.
func keepPlaces(remove func(), configs ...*Config) {
	places := map[*config.EndpointConfig]int{}
	for _, c := range configs {
		for i, e := range c.file.Config.Endpoints {
			places[e] = c.file.Endpoints[i]
		}
	}
	remove()
	for _, c := range configs {
		for i, e := range c.file.Config.Endpoints {
			c.file.Endpoints[i] = places[e]
		}
	}
}
