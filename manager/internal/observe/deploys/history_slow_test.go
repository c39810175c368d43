//go:build slow && !race

package deploys

import (
	"net/http"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestHistoryHasTheClientsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		// serve lets a new gateway serve some requests after its warm-up, and returns their time.
		serve := func(requests ...request) time.Time {
			w.clients = w.shop(0)
			w.startManager()
			defer w.stopManager()
			w.add(1, v1)
			w.play(25)
			at := time.Now()
			for _, r := range requests {
				w.serve(w.replicas[0], r)
			}
			w.play(20)
			w.stopOldest(1)
			return at
		}
		serve(request{"GET /expired", http.StatusOK, 0.03})
		testkit.Step(20 * day)
		monthly := serve(request{"GET /report/{year}", http.StatusOK, 4}, request{"GET /report/{year}", http.StatusInternalServerError, 9})
		testkit.Step(10 * day)
		serve(request{seconds: 0.001})
		testkit.Step(5 * day)
		recent := serve(request{"GET /users/{id}", http.StatusOK, 12}, request{"GET /users/{name}", http.StatusUnauthorized, 0.001}, request{"GET /users/{id}", http.StatusOK, 0.03})

		w.startManager()
		defer w.stopManager()
		h := must(w.watchers[0].History(t.Context(), ""))
		if h.Days != 2 || len(h.Endpoints) != 2 {
			t.Fatalf("got %+v; want two endpoints on two days", h)
		}
		users, report := h.Endpoints[0], h.Endpoints[1]
		if users.Requests != 3 || users.Rejected != 1 || recent.Sub(users.LastRequest).Abs() > 2*w.period {
			t.Errorf("got %+v; want 3 requests at %v, of which 1 was rejected", users, recent)
		}
		if want := []api.DurationBucket{{Over: 0.02, UpTo: 0.05, Requests: 1}, {Over: 10, Requests: 1}}; !reflect.DeepEqual(users.Durations, want) {
			t.Errorf("got the durations %v; want %v", users.Durations, want)
		}
		want := api.EndpointUse{
			Endpoint: "GET /report/{year}", Requests: 2, LastRequest: monthly.UTC().Truncate(day),
			Durations: []api.DurationBucket{{Over: 3.5, UpTo: 5, Requests: 1}},
		}
		if !reflect.DeepEqual(report, want) {
			t.Errorf("got %+v; want %+v", report, want)
		}
		if other := must(w.watchers[0].History(t.Context(), "staging")); other.Days+len(other.Endpoints) > 0 {
			t.Errorf("another group: got %+v; want nothing", other)
		}
	})
}
