package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// Filters holds filters of a TrafficQuery or a RequestQuery, encoded as the query of a URL. They add to
// the fields that select one value:
//
//	Filters("").With("node", "gw-1", "gw-2").With("not_status", "4xx").With("route_prefix", "/orders/")
type Filters string

// With returns f with further values of a parameter. It skips empty ones.
func (f Filters) With(parameter string, values ...string) Filters {
	for _, v := range values {
		if v != "" {
			f += Filters("&" + url.QueryEscape(parameter) + "=" + url.QueryEscape(v))
		}
	}
	return Filters(strings.TrimPrefix(string(f), "&"))
}

// withSingle returns the parameters of f, together with the single values that are not empty.
func (f Filters) withSingle(single map[string]string) (url.Values, error) {
	for parameter, v := range single {
		f = f.With(parameter, v)
	}
	params, err := url.ParseQuery(string(f))
	if err != nil {
		return nil, fmt.Errorf("read the filters of the query: %w", err)
	}
	return params, nil
}

// FilterParams returns all filters of q as parameters. It fails if q.Filters is malformed.
func (q TrafficQuery) FilterParams() (url.Values, error) {
	single := map[string]string{
		filter.Group: string(q.Group), filter.Node: string(q.Node), filter.Backend: string(q.Backend),
		filter.Method: q.Method, filter.Route: q.Route, filter.Reason: q.Reason, filter.Consumer: q.Consumer,
	}
	if q.Revision != 0 || q.OwnFile {
		single[filter.Revision] = q.Revision.String()
	}
	if q.Status != 0 {
		single[filter.StatusCode] = strconv.Itoa(q.Status)
	}
	return q.Filters.withSingle(single)
}

// InGroup returns q for the requests of one group. That can be the empty one, whereas an empty q.Group selects all.
func (q RequestQuery) InGroup(g binnacle.Group) RequestQuery {
	q.Group = binnacle.Group(filter.GroupText(g))
	return q
}

// FilterParams returns the filters that q shares with a TrafficQuery as parameters. It fails if q.Filters is malformed.
func (q RequestQuery) FilterParams() (url.Values, error) {
	return q.Filters.withSingle(map[string]string{
		filter.Group: string(q.Group), filter.Node: string(q.Node), filter.Backend: string(q.Backend), filter.Revision: q.Revision,
		filter.Method: q.Method, filter.Route: q.Route, filter.StatusCode: q.Status, filter.Reason: q.Reason, filter.Consumer: q.Consumer,
	})
}

// ErrOlderManager is wrapped by the error of a call that the manager is too old to answer correctly.
var ErrOlderManager = errors.New("the manager is too old")

// callFiltered gets a path, which has a query, with the parameters of filters.
func callFiltered[T any](ctx context.Context, c *Client, path string, params url.Values) (T, error) {
	if len(params) > 0 {
		path += "&" + params.Encode()
	}
	return call[T](ctx, c, http.MethodGet, path, nil)
}
