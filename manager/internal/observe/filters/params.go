// Package filters reads the filters of a request as people type them. It finds the endpoints of concrete
// paths, and names the values and parameters that are unknown, so that an empty answer means that there
// was no traffic. Package filter parses and matches the result.
//
// The routes for traffic, differences and requests share it.
package filters

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/services"
)

const (
	// maxValues bounds the values of all filters of a request.
	maxValues = 200
	// maxUnknownParams bounds the parameters that get a notice.
	maxUnknownParams = 20
)

// Params describes all filters.
var Params = slices.Concat(
	describe(filter.Group, "groups. A hyphen stands for the group without a name"),
	describe(filter.Node, "nodes by id or name. A name that several nodes have gets 400, and a forgotten node has only its id"),
	describe(filter.Revision, "the traffic of nodes while they ran some revisions, or their own files for 0"),
	describe(filter.Method, "HTTP methods"),
	describe(filter.Route, "endpoints, such as /users/{id} or GET /users/{id}. A concrete path or a URL finds its endpoint"),
	describe(filter.RoutePrefix, "the endpoints whose route begins with a text, in addition to those of route. It may begin with a method"),
	describe(filter.Backend, "backends by host and port"),
	describe(filter.StatusCode, "status codes such as 401, or classes such as 5xx"),
	describe(filter.Reason, "failures by the reasons that /v1/reasons lists"),
	describe(filter.Consumer, "verified consumers by name. It needs the rights of GET /v1/consumers"),
	ServiceParams,
)

// ServiceParams describes the filters that stand for groups.
var ServiceParams = slices.Concat(
	describe(filter.Service, "services, as GET /v1/services lists them"),
	describe(filter.Environment, "environments, such as production"),
)

func describe(name, what string) []spec.Param {
	repeated := &spec.Schema{Type: "array", Items: spec.Text}
	return []spec.Param{
		spec.Query(name, repeated, "Selects "+what+"."),
		spec.Query(filter.Not+name, repeated, "Excludes what "+name+" would select."),
	}
}

// otherNames has the words that people use for some parameters.
var otherNames = map[string]string{
	"endpoint": filter.Route, "not_endpoint": filter.Not + filter.Route, "path": filter.Route, "prefix": filter.RoutePrefix,
	"env": filter.Environment, "code": filter.StatusCode, "from": "since", "start": "since", "to": "until", "end": "until",
}

// Typed has the filters of a request, taken literally.
type Typed struct {
	filter.Filter
	// Encoded has the same values.
	Encoded api.Filters
	// Notices name the unknown parameters. It is not nil.
	Notices []api.QueryNotice

	// choice has the services and environments, until Catalog.WithGroups has replaced them.
	choice services.Choice
	// namedGroups has the groups as they were typed, and choiceNotices what that replacement has found.
	namedGroups   filter.Set[binnacle.Group]
	choiceNotices []api.QueryNotice
}

// Read parses the filters of a request. declared has all parameters of its route.
func Read(r *http.Request, declared []spec.Param) (Typed, error) {
	return parse(r.URL.RawQuery, declared)
}

func parse(query string, declared []spec.Param) (t Typed, err error) {
	params, malformed := url.ParseQuery(query)
	count := 0
	for _, p := range Params {
		count += len(params[p.Name])
		if count > maxValues {
			return t, httpkit.Fail(http.StatusBadRequest, "the filters have more than %d values: use a prefix or an exclusion", maxValues)
		}
		t.Encoded = t.Encoded.With(p.Name, params[p.Name]...)
	}
	if t.Filter, err = filter.Parse(params); err != nil {
		return t, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	t.choice = choiceOf(params)
	t.namedGroups = t.Group
	t.Notices = unknownParams(params, declared)
	if malformed != nil {
		t.Notices = append(t.Notices, api.QueryNotice{Kind: api.NoticeUnknownParameter, Text: fmt.Sprintf("A malformed parameter was ignored: %v.", malformed)})
	}
	return t, nil
}

func unknownParams(params url.Values, declared []spec.Param) []api.QueryNotice {
	names := make([]string, len(declared))
	for i, p := range declared {
		names[i] = p.Name
	}
	notices := []api.QueryNotice{}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if slices.Contains(names, name) || len(notices) == maxUnknownParams {
			continue
		}
		nearest := cmp.Or(otherNames[name], words.Nearest(name, slices.Values(names)))
		notices = append(notices, api.QueryNotice{
			Kind: api.NoticeUnknownParameter, Parameter: name, Value: params.Get(name), Nearest: nearest,
			Text: fmt.Sprintf("The parameter %.200q is unknown, and was ignored.%s", name, didYouMean(nearest)),
		})
	}
	return notices
}

func didYouMean(nearest string) string {
	if nearest == "" {
		return ""
	}
	return fmt.Sprintf(" Did you mean %q?", nearest)
}
