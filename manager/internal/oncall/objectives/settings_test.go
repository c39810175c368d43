package objectives

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
)

func FuzzSetting(f *testing.F) {
	f.Add(`{"name": "service", "target": 99.9, "latency_seconds": 0.075, "window_seconds": 3600}`)
	f.Add(`{"name": "GET /a b", "target": 50, "latency_seconds": 0.8, "window_seconds": 7776000}`)
	f.Add(`{"name": "GET ", "target": 100, "latency_seconds": -1e300, "window_seconds": 1e300}`)
	f.Fuzz(func(t *testing.T, stored string) {
		var set setting
		if json.Unmarshal([]byte(stored), &set) != nil || set.check() != nil {
			return
		}
		terms, subject := set.terms(), set.subject()
		isBound := terms.Latency == 0 && set.Latency == 0 || slices.Contains(verdicts.Latencies(), terms.Latency)
		if !isBound || terms.Window <= 0 || (subject.Route == "") != (set.Name == api.ServiceObjective) {
			t.Errorf("%s was accepted as %+v for %+v", stored, terms, subject)
		}
	})
}

func TestChooseOne(t *testing.T) {
	d := services.Directory{
		{Service: "shop", Environment: "production"},
		{Service: "shop", Environment: "staging", Group: "shop-staging"},
		{Service: "billing", Environment: "production", Group: "billing"},
		{Service: "billing", Environment: "staging", Group: "billing"},
	}
	f := func(d services.Directory, query, want string) {
		t.Helper()
		params, err := url.ParseQuery(query)
		if err != nil {
			t.Fatal(err)
		}
		var g binnacle.Group
		choice, err := checked(d, services.ChoiceOf(params), params.Has("unnamed"))
		if err == nil {
			g, err = feature.OneGroup(d, choice, "objective")
		}
		got := "group=" + string(g) + "."
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s; want %s", query, got, want)
		}
	}
	f(d, "service=shop&environment=production", "group=.")
	f(d, "unnamed=true", "group=.")
	f(d, "service=shop&environment=staging", "group=shop-staging.")
	f(d, "service=billing", "group=billing.")
	f(d[:1], "", "group=.")
	f(d, "", "choose one of")
	f(d, "service=shop", "--service shop --environment production; --service shop --environment staging")
	f(d, "service=billing&environment=staging", "counted together")
	f(d, "service=shp", "billing and shop")
	f(d, "group=default", "No gateway of such a service")
}

func TestAnObjectiveOfNodesStaysAsItIs(t *testing.T) {
	inLab(t, day, func(l *lab) {
		l.o.Services = func() services.Directory { return services.Directory{{Service: "edge", Group: "edge"}} }
		l.serve(1, "", 10, 1)
		_, _, err := API{Objectives: l.Service}.settingFor(l.t.Context(), api.ObjectiveSetting{Target: 90}, services.Choice{})
		if p, isProblem := errors.AsType[*api.Problem](err); !isProblem || p.Status != http.StatusConflict {
			l.t.Errorf("got %v; want status 409", err)
		}
	})
}
