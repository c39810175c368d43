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
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

const (
	// maxValues bounds the values of all filters of a request.
	maxValues = 200
	// maxUnknownParams bounds the parameters that get a notice.
	maxUnknownParams = 20
)

// Params describes all filters.
var Params = slices.Concat(
	feature.SelectionParams,
	feature.Filter(filter.Node, "nodes by id or name. A name that several nodes have gets 400, and a forgotten node has only its id"),
	feature.Filter(filter.Revision, "the traffic of nodes while they ran some revisions, or their own files for 0"),
	feature.Filter(filter.Method, "HTTP methods"),
	feature.Filter(filter.Route, "endpoints, such as /users/{id} or GET /users/{id}. A concrete path or a URL finds its endpoint"),
	feature.Filter(filter.RoutePrefix, "the endpoints whose route begins with a text, in addition to those of route. It may begin with a method"),
	feature.Filter(filter.Backend, "backends by name, or by host and port. Write host:HOST for a host that is spelled like the name of its service"),
	feature.Filter(filter.StatusCode, "status codes such as 401, or classes such as 5xx"),
	feature.Filter(filter.Reason, "failures by the reasons that /v1/reasons lists"),
	feature.Filter(filter.Consumer, "verified consumers by name. It needs the rights of GET /v1/consumers"),
)

// otherNames has the words that people use for some parameters.
var otherNames = map[string]string{
	"endpoint": filter.Route, "not_endpoint": filter.Not + filter.Route, "path": filter.Route, "prefix": filter.RoutePrefix,
	"env": filter.Environment, "code": filter.StatusCode, "from": "since", "start": "since", "to": "until", "end": "until",
}

// Typed has the filters of a request, taken literally. Groups stand in place of its services and environments.
type Typed struct {
	filter.Filter
	// Encoded has the same values.
	Encoded api.Filters
	// Notices name the unknown parameters and services. It is not nil.
	Notices []api.QueryNotice
}

// Read parses the filters of a request. declared has all parameters of its route.
func Read(r *http.Request, declared []spec.Param) (Typed, error) {
	t, err := parse(r.URL.RawQuery, declared)
	selected := feature.Selected(r)
	t.Notices = append(t.Notices, selected.Notices...)
	t.Group = selected.Groups
	t.Encoded = api.Filters(strings.Trim(string(t.Encoded+"&"+services.Encode(t.Group)), "&"))
	return t, err
}

func checkCount(params url.Values, filters []spec.Param) error {
	count := 0
	for _, p := range filters {
		count += len(params[p.Name])
	}
	if count > maxValues {
		return httpkit.Fail(http.StatusBadRequest, "the filters have more than %d values: use a prefix or an exclusion", maxValues)
	}
	return nil
}

// parse leaves the selection of services out of Encoded.
func parse(query string, declared []spec.Param) (t Typed, err error) {
	params, malformed := url.ParseQuery(query)
	if err := checkCount(params, Params); err != nil {
		return t, err
	}
	for _, p := range Params {
		if !slices.Contains(feature.SelectionParams, p) {
			t.Encoded = t.Encoded.With(p.Name, params[p.Name]...)
		}
	}
	if t.Filter, err = filter.Parse(params); err != nil {
		return t, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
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
