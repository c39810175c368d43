package deploys

import (
	"net/http"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/api"
)

func TestHistoryHasTheBucketsOfTheGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.clients = w.shop(0)
		w.startManager()
		defer w.stopManager()
		w.add(1, v1)
		w.play(25)
		want := []api.DurationBucket{
			{Over: 0.35, UpTo: 0.5, Requests: 900}, {Over: 0.75, UpTo: 1, Requests: 7}, {Over: 1.5, UpTo: 2, Requests: 500},
			{Over: 2, UpTo: 3.5, Requests: 800}, {Over: 5, UpTo: 10, Requests: 300}, {Over: 10, Requests: 2},
		}
		for _, b := range want {
			for range b.Requests {
				w.serve(w.replicas[0], request{checkout, http.StatusOK, b.Over * 1.01})
			}
		}
		w.play(20)
		if got := must(w.watchers[0].History(t.Context(), "")).Endpoints[0].Durations; !reflect.DeepEqual(got, want) {
			t.Errorf("got %v; want %v", got, want)
		}
	})
}
