package replication

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// TestUsageOutlivesItsManager counts one request in each report.
func TestUsageOutlivesItsManager(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		counter := usage.NewCounter()
		report := func(to ...*member) {
			counter.Add(usage.Request{Consumer: "acme", Endpoint: &usage.Endpoint{}, End: time.Now()})
			b := counter.Take()[0]
			for _, m := range to {
				c.must(m.WriteUsage(t.Context(), binnacle.Origin{Managed: true, Node: "node-1", Group: "default"}, b))
			}
		}
		want := func(m *member, requests uint64, whole bool) {
			t.Helper()
			u, err := m.usage.Usage(t.Context(), tally.UsageQuery{Scope: tally.Scope{Filter: filter.Filter{Consumer: filter.Is("acme")}}, Since: c.began})
			if err != nil || len(u.Rows) != 1 || u.Rows[0].Requests() != requests || u.IncompleteSince.IsZero() != whole {
				t.Fatalf("%s has %+v, %v; want %d requests, whole: %v", m.name, u, err, requests, whole)
			}
		}
		a := c.join("a")
		report(a)
		b := c.join("b")
		settle(10 * time.Second)
		want(b, 1, true) // from the copy

		report(a, b) // The first response was lost.
		report(a)
		a.kill()
		want(b, 3, true)
		report(b)
		a.start()
		settle(30 * time.Second)
		want(a, 4, true)
		want(b, 4, true)

		b.full.Store(true) // so its reader falls behind
		settle(30 * time.Second)
		report(a)
		want(b, 4, false)
		b.full.Store(false)
		settle(30 * time.Second)
		want(b, 5, true)

		third := c.join("c")
		settle(10 * time.Second)
		third.stop()
		report(a)
		settle(10 * time.Second)
		a.kill() // Its log had the report.
		third.start()
		settle(30 * time.Second)
		want(third, 6, true)
	})
}
