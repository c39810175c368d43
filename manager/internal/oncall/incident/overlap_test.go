package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// The store does not say why a response was incomplete, so both episodes select those of the merged endpoint.
func TestEpisodesShareNoRequest(t *testing.T) {
	scene(t, "a backend fails in another way", func(f *fleet) {
		routes := f.manyRoutes(3, 10)
		var failed uint64
		var changed time.Time
		f.hold(0, 63*time.Second)
		for _, how := range []failure{noConnection, status(500)} {
			changed = f.now
			failAll(routes, counting(&failed, how))()
			routes[0].fail = counting(&failed, failure{reason: reason.Incomplete, status: 200, backend: true, call: how.reason})
			f.run(2 * time.Minute)
		}
		failAll(routes, nil)()
		f.run(2 * time.Minute)
		in := f.only(2)
		if second := in.Episodes[1].Since; in.Requests != failed || second.Sub(changed).Abs() > 2*harm.ExportInterval {
			f.t.Errorf("got %d requests, and a second episode since %v; want %d and %v", in.Requests, second, failed, changed)
		}
	})
}
