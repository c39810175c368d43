package setup

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

func TestVersionsStep(t *testing.T) {
	f := func(want bool, facts Facts) {
		t.Helper()
		if got := versionsStep(facts).Done; got != want {
			t.Errorf("%+v: got done %v; want %v", facts, got, want)
		}
	}
	f(false, Facts{})
	f(true, Facts{HasManagedNodes: true})
	f(true, Facts{Versions: []string{"1.4.0", "a0189461", "2.1.0", "2027.1.2"}})
	for _, unnamed := range []string{"", "undefined", "2.9.4", "2.13.8-ee", "3.0.3", binnacle.Version} {
		f(false, Facts{HasManagedNodes: true, Versions: []string{"1.4.0", unnamed}})
	}
}

func TestCoverageStepReturnsForAnotherService(t *testing.T) {
	facts := Facts{Unheard: map[binnacle.Group]string{"": "shop (production)"}}
	store := statetest.Memory(t)
	a, err := Open(t.Context(), store, func() Facts { return facts }, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	go a.dismissed.Run(t.Context())
	f := func(wantTitle string, wantDismissed bool) {
		t.Helper()
		steps, err := a.list(nil)
		if err != nil {
			t.Fatal(err)
		}
		got := steps[slices.IndexFunc(steps, func(s api.SetupStep) bool { return s.ID == coverageID })]
		if got.Done || got.Title != wantTitle || got.Dismissed != wantDismissed {
			t.Errorf("got %+v; want the title %q, and dismissed %v", got, wantTitle, wantDismissed)
		}
	}
	f("Nobody is alerted for shop (production)", false)
	request := httptest.NewRequestWithContext(feature.WithCall(t.Context(), new(feature.Call)), http.MethodPut, "/", nil)
	request.SetPathValue("id", coverageID)
	if err := a.dismiss(request); err != nil {
		t.Fatal(err)
	}
	f("Nobody is alerted for shop (production)", true)
	facts.Unheard["billing"] = "billing"
	f("Nobody is alerted for billing", false)
}
