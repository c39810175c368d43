package remote

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

func TestSearchesAreBounded(t *testing.T) {
	var ages []int
	for age := range 2 * maxServices {
		ages = append(ages, age)
	}
	all := traceStore(t, time.Now(), ages...).Handler()
	var searches atomic.Int64
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/traces") {
			searches.Add(1)
		}
		all.ServeHTTP(w, r)
	}))
	defer engine.Close()
	store := NewTraces(TracesOptions{
		Endpoint: endpoint(t, engine.URL), Local: traceStore(t, time.Now()).Reader(),
		Gateways: func(map[string]string, time.Time) []string {
			return []string{"shop/9", "without spans", "shop/8", "shop/9"}
		},
	})
	expect := func(q jaegerapi.Query, services, warnings int) {
		t.Helper()
		a, err := store.Find(t.Context(), q)
		if n := searches.Swap(0); err != nil || int(n) != services || len(a.Traces) != services || len(a.Warnings) != warnings {
			t.Errorf("%+v: got %d traces in %d searches, %q, %v; want %d, and %d warnings", q, len(a.Traces), n, a.Warnings, err, services, warnings)
		}
	}
	expect(jaegerapi.Query{OfGateways: true}, 2, 0)
	expect(jaegerapi.Query{Service: "shop/7"}, 1, 0)
	among := append(slices.Repeat([]string{"shop/7"}, maxServices), "shop/8")
	expect(jaegerapi.Query{Service: "shop/7", Among: among}, 1, 0)
	expect(jaegerapi.Query{Service: "shop/8", Among: among}, 0, 1)
	expect(jaegerapi.Query{}, maxServices, 1)
	expectAnswers(t, jaegerapi.New(jaegerapi.Options{Store: store}), map[string]string{
		"traces?lookback=47h":   `"shop/9"`, // It is the last by name, but a gateway.
		"traces?operation=none": "Only 20 of 40 services",
	})
}
