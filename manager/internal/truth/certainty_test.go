package truth

import (
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/api"
)

func TestAnEstimateStaysOneWhenItsGatewayIsGone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTracedWorld(t)
		w.serve(2 * minute)
		w.stop()
		w.manager.start()
		defer w.manager.stop()

		rows := get[api.TrafficList](w.manager, "/v1/traffic?by=endpoint&since=10m").Rows
		if len(rows) != len(tracedEnvironments)*len(tracedPrograms) {
			t.Fatalf("got %+v; want a row for each endpoint of each environment", rows)
		}
		for _, row := range rows {
			if row.Latency.Certainty == "" {
				t.Errorf("got %+v for %s; want an estimate", row.Latency, row.Route)
			}
		}
	})
}
