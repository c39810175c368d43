package wording

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// maxLinkedRoutes keeps a link short. One for more endpoints selects all of them.
const maxLinkedRoutes = 20

// UserLinks returns the paths on the page that list the callers of what some searches find. A search has one
// status, one reason or one least duration. No query joins failed requests with slow ones, so those get two paths.
func UserLinks(searches []api.RequestQuery) (links []string) {
	var unserved, slow []api.RequestQuery
	for _, q := range searches {
		if q.MinDuration > 0 {
			slow = append(slow, q)
		} else {
			unserved = append(unserved, q)
		}
	}
	for _, some := range [][]api.RequestQuery{unserved, slow} {
		if len(some) > 0 {
			links = append(links, withQuery("/requests", callersQuery(some)))
		}
	}
	return links
}

// callersQuery returns the narrowest query that finds all that some searches of one kind find.
func callersQuery(searches []api.RequestQuery) url.Values {
	query := url.Values{"show": {"callers"}}
	add := func(key, value string) {
		if !slices.Contains(query[key], value) {
			query.Add(key, value)
		}
	}
	for _, q := range searches {
		add("group", string(q.Group))
		add("status", q.Status)
		add("reason", q.Reason)
		add("route", endpointOf(q))
	}
	// An empty value stands for a search that this key cannot narrow.
	for key, values := range query {
		slices.Sort(values)
		if values[0] == "" || len(values) > maxLinkedRoutes {
			query.Del(key)
		}
	}
	least := searches[0].MinDuration
	for _, q := range searches {
		least = min(least, q.MinDuration)
	}
	switch {
	case least > 0:
		query.Set("min", least.Round(time.Millisecond).String())
	case !query.Has("status") && !query.Has("reason"):
		query.Set("failed", "true")
	}
	return query
}

// endpointOf returns the value of the filter route for a search, or "" if its requests have no route.
func endpointOf(q api.RequestQuery) string {
	if q.Route == "" {
		return ""
	}
	return strings.TrimSpace(q.Method + " " + q.Route)
}
