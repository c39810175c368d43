package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// The figures of a long incident are renewed only every few steps, but a recount fits the traffic of each.
func TestRecountEndsWithTheRange(t *testing.T) {
	scene(t, "an outage of half an hour", func(f *fleet) {
		orders := f.route("/orders", 20)
		f.run(5 * time.Minute)
		since := f.now.Truncate(tally.Step).Add(-time.Minute)
		orders.fail = f.share(1, noConnection)
		f.run(30 * time.Minute)

		for back := range time.Duration(4) {
			until := f.now.Truncate(tally.Step).Add(-back * tally.Step)
			traffic, err := tally.Reader{Metrics: f.traffic}.Read(f.t.Context(), tally.Query{Since: since, Until: until, Reasons: true})
			if err != nil {
				f.t.Fatal(err)
			}
			var want uint64
			for _, failed := range traffic.Rows[tally.Key{}].Failures {
				want += uint64(failed.N)
			}
			list := f.watcher.Current()
			if err := f.watcher.Recount(f.t.Context(), list, since, until); err != nil || len(list) != 1 {
				f.t.Fatalf("got %+v, %v; want one incident", list, err)
			}
			if in := list[0]; in.Requests != want || in.Episodes[0].Failed != want {
				f.t.Errorf("until %v: got %d requests, and %d in its episode; the traffic has %d", until, in.Requests, in.Episodes[0].Failed, want)
			}
		}
	})
}
