package filters

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// resolveRoutes interprets the routes and prefixes that name no endpoint literally.
func (r *resolver) resolveRoutes() {
	stored := r.storedKeys(tally.Responses, tally.ServiceResponses)
	known := sync.OnceValue(r.readRouters)
	for not, e := range values(r.Route.Set) {
		// An exclusion of another method has no effect, but is no mistake.
		methods := filter.Set[string]{Only: r.Method.Only}
		if not != "" || e.Method != "" {
			methods = filter.Is(e.Method)
		}
		names := func(method, route string) bool { return e.MatchesRoute(route) && methods.Has(method) }
		if hasKey(stored, func(k tally.Key) bool { return names(k.Method, k.Route) }) || known().has(names) {
			continue
		}
		var matches []filter.Endpoint
		meansItself := e.Method == "" && known().has(e.Matches)
		if !meansItself {
			matches = known().ofGroups(r.Group).interpret(e, methods)
		}
		if len(matches) > 0 {
			r.interpreted(not, e, matches)
			continue
		}
		noun := "endpoint"
		if e.IsPrefix {
			noun = "prefix"
		} else if meansItself {
			noun = strings.Join(methods.Only, " or ") + " endpoint"
		}
		r.unknown(not+parameterOf(e), noun, e.String(), func() string { return known().nearest(e) })
	}
}

func parameterOf(e filter.Endpoint) string {
	if e.IsPrefix {
		return filter.RoutePrefix
	}
	return filter.Route
}

// interpreted adds what a value stands for to the filters, and says so.
func (r *resolver) interpreted(not string, e filter.Endpoint, matches []filter.Endpoint) {
	n := api.QueryNotice{Kind: api.NoticeInterpreted, Parameter: not + parameterOf(e), Value: e.String()}
	n.Matches = slices.Compact(slices.Sorted(slices.Values(mapped(matches, filter.Endpoint.String))))
	what := words.Agree(len(n.Matches), "the endpoint", "the endpoints")
	if matches[0].IsPrefix {
		what = "all endpoints that begin with"
	}
	n.Text = fmt.Sprintf("%.200q was read as %s %s.", n.Value, what, words.And(n.Matches))
	r.Notices = append(r.Notices, n)
	r.Encoded = r.Encoded.With(not+parameterOf(matches[0]), n.Matches...)
}

// readRouters returns the endpoints of each group. They are those of its configuration, if the caller may
// see that, and all that have had requests.
func (r *resolver) readRouters() routers {
	all := routers{}
	for _, c := range r.visibleConfigs() {
		for _, e := range c.endpoints {
			all.add(c.group, e, true)
		}
	}
	seen, err := r.reader.SeenEndpoints(r.ctx)
	r.noteFailure(err)
	for _, k := range slices.Concat(seen, r.keysElsewhere(tally.ByGroup|tally.ByEndpoint)) {
		if k.Route != "" {
			all.add(k.Group, filter.Endpoint{Method: k.Method, Route: k.Route}, false)
		}
	}
	return all
}
