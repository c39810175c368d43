package rowstore_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

func TestLongSumHasEachEndpointOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin := newSite(t), newGateway("gw", 1), time.Now()
		want := map[tally.Key]float64{}
		for _, pause := range []time.Duration{rowstore.ParallelFrom, time.Second} { // The first is downsampled, and the second fresh.
			s.write(g.export())
			for i := range 10 * rowstore.RouteShards {
				route := fmt.Sprint("/", i)
				g.serve(route, 200, int32(i))
				want[tally.Key{Route: route, Revision: 1, Status: 200}]++
			}
			s.pass(10 * time.Second)
			s.write(g.export())
			s.pass(pause)
		}
		if got := s.count(tally.Responses, begin, time.Now(), false, true); !maps.Equal(got, want) {
			t.Errorf("got %v; want 2 requests for each of %d routes", got, len(want))
		}
	})
}
