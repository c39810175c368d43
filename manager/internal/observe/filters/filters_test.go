package filters

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// shop is the configuration of the only managed group.
type shop struct{}

func (shop) Groups(context.Context) ([]api.Group, error) {
	return []api.Group{{Name: "shop", Desired: 2}, {Name: "planned"}}, nil
}

func (shop) Revisions(context.Context, binnacle.Group) ([]api.Revision, error) { return nil, nil }

func (shop) Revision(context.Context, binnacle.Group, binnacle.Revision) (api.Revision, []byte, error) {
	return api.Revision{}, []byte(`{"endpoints": [{"endpoint": "/launch/{day}", "backend": [{"host": ["https://launch"]}]}]}`), nil
}

// newCatalog knows endpoints whose last requests were yesterday.
func newCatalog() *Catalog {
	store := new(tallytest.Store)
	for group, endpoints := range map[binnacle.Group][]string{
		"shop": {
			"GET /orders/{id}", "PUT /orders/{id}", "POST /orders/new", "GET /orders/{id}/items", "GET /files/*",
			"GET /a/b/{y}", "GET /a/{x}/c", "POST /a/{x}/c", "GET /v{n}/ping",
		},
		"legacy": {"GET /__catchall"},
	} {
		x := &tally.Export{Group: group, Node: "gw-1", Since: time.Now().Add(-25 * time.Hour), Until: time.Now().Add(-24 * time.Hour)}
		for _, text := range endpoints {
			e := filter.ParseEndpoint(text, false)
			x.Responses = append(x.Responses, tally.Timed{Count: tally.Count{Key: tally.Key{Method: e.Method, Route: e.Route}}, Latency: []tally.Bucket{{N: 1}}})
		}
		store.Add(x)
	}
	return &Catalog{Metrics: store, Configs: shop{}}
}

func resolve(t *testing.T, role access.Role, query string) (resolved api.Filters, notices []api.QueryNotice, _ error) {
	c := newCatalog()
	route := feature.Route{Params: Params, Handler: feature.Done(func(r *http.Request) error {
		typed, err := Read(r, Params)
		if err == nil {
			resolved, notices = c.Resolve(r.Context(), typed, time.Time{}, time.Time{})
		}
		return err
	})}
	ctx := feature.WithCall(t.Context(), &feature.Call{Caller: access.Principal{Role: role}, Searches: make(chan struct{}, 1)})
	request := (&http.Request{URL: &url.URL{RawQuery: query}}).WithContext(ctx)
	err := c.Selecting(route)(httptest.NewRecorder(), request)
	return resolved, notices, err
}

func TestNotices(t *testing.T) {
	role := access.Operator
	// want has "= matches" for an interpreted value, and "? nearest" for an unknown one.
	f := func(query, want string) {
		t.Helper()
		_, notices, err := resolve(t, role, query)
		got := strings.Join(mapped(notices, func(n api.QueryNotice) string {
			if n.Kind == api.NoticeInterpreted {
				return "= " + strings.Join(n.Matches, ", ")
			}
			return strings.TrimSpace("? " + n.Nearest)
		}), "; ")
		if err != nil || got != want {
			t.Errorf("%s as %v: got %q, %v; want %q", query, role, got, err, want)
		}
	}
	f("route=/orders/{id}&route=/orders/new&route=/files/*&route_prefix=/ord&node=gw-1&method=&status=418", "")
	for _, path := range []string{"/orders/7", "orders/7", "/orders/7/", "/Orders/7", "/orders/7?a=/b", "https://shop.test/orders/7#top", "/orders/:id", "/orders/{other}"} {
		f("route="+url.QueryEscape(path), "= /orders/{id}")
	}
	f("not_route=get+/orders/new", "= GET /orders/{id}")
	f("route=/a/b/c", "= /a/b/{y}, POST /a/{x}/c")
	f("route=/a/b/c&method=GET", "= /a/b/{y}")
	f("route=/files/a/b&route=/v2/ping", "= /files/*; = /v{n}/ping")
	f("route=/orders/*&route_prefix=/orders/7/&not_route_prefix=/orders/:id", "= /orders/; = /orders/{id}/; = /orders/{id}")
	f("route=/ordrs/7", "= /__catchall")
	f("group=shop&route=/ordrs/7&route=/ordrs/*&route_prefix=/ordrs&not_route=/nothing", "? /orders/{id}; ? /orders/*; ? /orders; ?")
	f("route=/orders/new&method=PATCH", "? POST /orders/new")
	f("group=Shop&not_node=gw1&method=GTE&reason=dsn&revision=2&revision=3", "? shop; ? gw-1; ? GET; ? dns; ?")
	f("node=gw-1,gw-2&backend=https://launch:443", "? gw-1; ? launch:443")
	f("endpoint=/a&gruop=shop&node=a;b", "? route; ? group; ?")

	const configured, mistyped = "group=planned&route=/launch/{day}&backend=launch:443", "group=shop&group=planed&route=/launch/1&backend=launch"
	f(configured, "")
	f(mistyped, "? planned; ? launch:443; = /launch/{day}")
	role = access.Viewer
	f(configured, "?; ?; ?")
	f(mistyped, "?; ?; ?")
}

// FuzzResolve checks that what it returns can be parsed.
func FuzzResolve(f *testing.F) {
	f.Add("route=GET+http://a/orders/%257/*&not_route_prefix=*&status=5xx&revision=1&route=?&route_prefix=x")
	f.Fuzz(func(t *testing.T, query string) {
		resolved, _, _ := resolve(t, access.Operator, query)
		params, err := api.TrafficQuery{Filters: resolved}.FilterParams()
		if err == nil {
			_, err = filter.Parse(params)
		}
		if err != nil {
			t.Fatalf("%q: got %q, %v", query, resolved, err)
		}
	})
}
