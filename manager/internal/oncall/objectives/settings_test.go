package objectives

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/observe/services"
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
	f := func(d services.Directory, scope api.ObjectiveScope, want string) {
		t.Helper()
		g, err := chooseOne(d, scope)
		got := "group=" + string(g) + "."
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%+v: got %s; want %s", scope, got, want)
		}
	}
	f(d, api.ObjectiveScope{Service: "shop", Environment: "production"}, "group=.")
	f(d, api.ObjectiveScope{Unnamed: true}, "group=.")
	f(d, api.ObjectiveScope{Service: "shop", Environment: "staging"}, "group=shop-staging.")
	f(d, api.ObjectiveScope{Service: "billing"}, "group=billing.")
	f(d[:1], api.ObjectiveScope{}, "group=.")
	f(d, api.ObjectiveScope{}, "name both")
	f(d, api.ObjectiveScope{Service: "shop"}, "shop (production) and shop (staging)")
	f(d, api.ObjectiveScope{Service: "billing", Environment: "staging"}, "shares its group")
	f(d, api.ObjectiveScope{Service: "shp"}, "billing and shop")
	f(d, api.ObjectiveScope{Group: "default"}, "No gateway has reported")
}

func TestAnObjectiveOfNodesStaysAsItIs(t *testing.T) {
	inLab(t, day, func(l *lab) {
		l.o.Services = func() services.Directory { return services.Directory{{Service: "edge", Group: "edge"}} }
		l.serve(1, "", 10, 1)
		_, _, err := API{Objectives: l.Service}.settingFor(l.t.Context(), api.ObjectiveSetting{Target: 90})
		if p, isProblem := errors.AsType[*api.Problem](err); !isProblem || p.Status != http.StatusConflict {
			l.t.Errorf("got %v; want status 409", err)
		}
	})
}
