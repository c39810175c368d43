package silences

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
)

// directory has a first service with two environments, and one whose environments share a group.
var directory = services.Directory{
	{Service: "shop", Environment: "production"},
	{Service: "shop", Environment: "staging", Group: "shop-staging"},
	{Service: "billing", Environment: "production", Group: "billing"},
	{Service: "billing", Environment: "test", Group: "billing"},
}

func catalog() *filters.Catalog {
	store := new(tallytest.Store)
	for group, endpoints := range map[binnacle.Group][]string{
		"":        {"POST /checkout", "GET /orders/{id}", "GET /orders/new"},
		"billing": {"GET /invoices"},
	} {
		x := &tally.Export{Group: group, Node: "gw-1", Since: time.Now().Add(-time.Minute), Until: time.Now()}
		for _, text := range endpoints {
			e := filter.ParseEndpoint(text, false)
			count := tally.Count{Key: tally.Key{Method: e.Method, Route: e.Route}}
			x.Responses = append(x.Responses, tally.Timed{Count: count, Latency: []tally.Bucket{{N: 1}}})
		}
		store.Add(x)
	}
	return &filters.Catalog{Metrics: store}
}

func asOperator(t *testing.T) context.Context {
	return feature.WithCall(t.Context(), &feature.Call{Caller: access.Principal{Role: access.Operator}})
}

// A raised is an alert with its incident.
type raised struct {
	api.Alert
	in api.Incident
}

func alertWith(name string, labels ...string) raised {
	a := api.Alert{Labels: map[string]string{"alertname": name, "severity": "critical"}}
	for i := 0; i < len(labels); i += 2 {
		a.Labels[labels[i]] = labels[i+1]
	}
	return raised{Alert: a}
}

func incidentAt(group binnacle.Group, kind api.IncidentKind, endpoints ...string) raised {
	r := alertWith(alerting.IncidentRule, "group", string(group))
	r.in = api.Incident{Kind: kind, Groups: []binnacle.Group{group}, EndpointCount: len(endpoints)}
	for _, text := range endpoints {
		e := filter.ParseEndpoint(text, false)
		r.in.Endpoints = append(r.in.Endpoints, api.IncidentEndpoint{Group: group, Method: e.Method, Route: e.Route})
	}
	return r
}

func everythingRaised() map[string]raised {
	cut := incidentAt("", api.IncidentFailing, "POST /checkout")
	cut.in.EndpointCount = 21
	return map[string]raised{
		"checkout": incidentAt("", api.IncidentFailing, "POST /checkout"),
		"both":     incidentAt("", api.IncidentFailing, "POST /checkout", "GET /orders/{id}"),
		"cut":      cut,
		"orders":   incidentAt("", api.IncidentSlow, "GET /orders/{id}"),
		"new":      incidentAt("", api.IncidentSlow, "GET /orders/new"),
		"silent":   incidentAt("", api.IncidentNoTraffic),
		"staging":  incidentAt("shop-staging", api.IncidentFailing, "POST /checkout"),
		"billing":  incidentAt("billing", api.IncidentFailing, "GET /invoices"),
		"fleet":    alertWith(alerting.FleetErrorsRule),
		"backend":  alertWith(alerting.BackendErrorsRule, "server_address", "db"),
		"loop":     alertWith(alerting.TroubleRule, "trouble", "deploys/crash-loop"),
		"disk":     alertWith(alerting.TroubleRule, "trouble", "limit/disk"),
		"own":      alertWith("QueueFull", "service", "queue", "endpoint", "/orders/7"),
	}
}

// wantHeld checks which of everythingRaised some silence holds back.
func wantHeld(t *testing.T, s *Store, matchers, want string) {
	t.Helper()
	for name, r := range everythingRaised() {
		isHeld := s.Set().Matching(SubjectOf(r.Alert, &r.in, ""), time.Now()) != nil
		if isWanted := strings.Contains(" "+want+" ", " "+name+" "); isHeld != isWanted {
			t.Errorf("%s: %s is held back: got %v; want %v", matchers, name, isHeld, isWanted)
		}
	}
}

func TestNames(t *testing.T) {
	const production = "checkout both cut orders new silent fleet loop"
	for matchers, want := range map[string]string{
		"service = shop":                         production + " staging",
		"service = Shop, env = production":       production,
		"environment = production":               production,
		"environment != production":              "staging",
		"service != shop":                        "billing own",
		"service =~ shop|billing":                production + " staging billing",
		"service = billing, environment = test":  "",
		"service != shop, alertname =~ .+":       "billing own",
		"service = queue":                        "own",
		"endpoint = /checkout":                   "checkout staging",
		"route =~ POST.*":                        "checkout staging",
		"endpoint = /orders/:number":             "orders",
		"endpoint = /orders/7":                   "orders own",
		"endpoint = /orders/new":                 "new",
		"endpoint = /orders/*":                   "orders new",
		"service = shop, endpoint != /checkout":  "orders new",
		"kind = slow":                            "orders new",
		"kind = Errors, environment = staging":   "staging",
		"service = shop, kind != failing":        "orders new silent loop",
		"backend = db":                           "backend",
		"severity = critical, group != billing":  production + " staging disk own",
		"alertname =~ Bin.*Errors, backend != x": "backend",
	} {
		withStore(t, func(t *testing.T, open func() *Store) {
			must(open().Create(asOperator(t), request(matchers), "me"))
			wantHeld(t, open(), matchers, want)
		})
	}
}

func TestAStoredSilenceHoldsBackNoMore(t *testing.T) {
	for matchers, want := range map[string]string{
		`{"name":"service","value":"shop"}`:       "",
		`{"name":"service","value":"queue"}`:      "own",
		`{"name":"endpoint","value":"/checkout"}`: "",
		`{"name":"backend","value":"db"}`:         "",
		`{"name":"group","value":"shop-staging"}`: "staging",
	} {
		withStore(t, func(t *testing.T, open func() *Store) {
			stored := `{"id":"old","matchers":[` + matchers + `],"starts_at":"2000-01-01T00:00:00Z","ends_at":"2000-02-01T00:00:00Z"}`
			if err := open().o.State.Txn(t.Context(), nil, []state.Op{state.OpPut("silences/old", []byte(stored))}); err != nil {
				t.Fatal(err)
			}
			s := open()
			wantHeld(t, s, matchers, want)
			testkit.Step(checkEvery)
			lines := s.attention(nil)
			if want == "" && (len(lines) != 1 || lines[0].Severity != api.Info) {
				t.Errorf("%s: the status has %+v; want one hint", matchers, lines)
			}
		})
	}
}

func TestOlderManagersSeeOnlyWhatTheyReadRightly(t *testing.T) {
	withStore(t, func(t *testing.T, open func() *Store) {
		s := open()
		weekly := request("backend = db")
		weekly.Repeat = &api.SilenceRepeat{Weekdays: []string{"day"}, From: "00:00", Until: "01:00", TimeZone: "UTC"}
		for _, r := range []api.SilenceRequest{weekly, request("group = billing, endpoint != /pay")} {
			must(s.Create(t.Context(), r, "me"))
		}
		plain := must(s.Create(t.Context(), request("backend = db"), "me"))
		seen := must(s.o.State.List(t.Context(), "silences/"))
		if len(seen) != 1 || seen[0].Key != "silences/"+plain.ID || len(open().List()) != 3 {
			t.Errorf("an older manager reads %d silences, and this one %d; want 1 and 3", len(seen), len(open().List()))
		}
	})
}

func TestWarnings(t *testing.T) {
	for matchers, want := range map[string]string{
		"service = shop, endpoint = /orders/7, kind = slow, severity = warning": "",
		"environment = production, service = shop":                              "",
		"service = shp":                         `service="shp" matches nothing. No service is called "shp". The known services are billing and shop.`,
		"environment != prod":                   "spares nothing. No environment is called",
		"environment = test":                    "The service billing (test) is counted together with billing (production)",
		"service = billing, env = staging":      "No service fits all these names",
		"service = billing, route = /checkout":  "The known endpoint is GET /invoices.",
		"endpoint = /chekout":                   "The known endpoints are POST /checkout, ",
		"group = default":                       "name a service or an environment. The known services are billing (production)",
		"group = shop":                          "use service=shop.",
		"group = staging":                       "use environment=staging.",
		"kind = broken":                         "The known kinds are failing, slow",
		"alertname = BinnacleIncidnt":           "The known rules are BinnacleIncident, ",
		"servce = shop":                         "No known alert has that label.",
		"service = shop, group = billing":       "No service fits all these names",
		"service = shop, backend = nowhere:443": "No backend is known yet.",
	} {
		withStore(t, func(t *testing.T, open func() *Store) {
			got := strings.Join(must(open().Create(asOperator(t), request(matchers), "me")).Warnings, " ")
			if !strings.Contains(got, want) || (want == "" && got != "") {
				t.Errorf("%s: got %q; want %q", matchers, got, want)
			}
		})
	}
}
