package rowstore_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

func TestSeenEndpointsFollowWritesAndExpiry(t *testing.T) {
	const day, history = 24 * time.Hour, 3
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, func(o *rowstore.Options) { o.Retention, o.History = day, history*day })
		want := func(when string, endpoints ...string) {
			t.Helper()
			keys, err := s.SeenEndpoints(t.Context())
			var got []string
			for _, k := range keys {
				got = append(got, string(k.Group)+k.Route)
			}
			slices.Sort(got)
			if err != nil || !slices.Equal(got, endpoints) {
				t.Errorf("%s: got %q, %v; want %q", when, got, err, endpoints)
			}
		}
		// first returns the first export of a new gateway, which has served one request.
		gateways := 0
		first := func(group binnacle.Group, route string) *gateway {
			gateways++
			g := newGateway(fmt.Sprint("gw-", gateways), 0)
			g.Group = group
			g.serve(route, 200, 0)
			s.pass(10 * time.Second)
			return g.export()
		}
		s.pass(23*time.Hour + 30*time.Minute)
		want("at first")
		s.write(first("edge", "/users"))
		want("after an export", "edge/users")
		want("without a change", "edge/users")
		s.write(first("inner", "/users"))
		want("after another group has had the same endpoint", "edge/users", "inner/users")

		late := first("inner", "/orders")
		s.pass(20 * time.Minute)
		s.write(first("edge", "/users"))
		want("while an export is on its way", "edge/users", "inner/users")
		s.write(late)
		want("after it has arrived", "edge/users", "inner/orders", "inner/users")

		s.pass(2 * day)
		s.write(first("edge", "/users"))
		s.pass(day - 70*time.Minute)
		want("before the first day expires", "edge/users", "inner/orders", "inner/users")
		s.pass(50 * time.Minute) // The store stays open.
		want("after that", "edge/users")
	})
}
