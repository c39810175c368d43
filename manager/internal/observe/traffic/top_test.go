package traffic

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// TestRestEqualsAnExclusion compares all that a row has, which includes latency, reasons and their nodes.
func TestRestEqualsAnExclusion(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, at := playSteps(t, ordersFail, func(a, b *sender) {
			a.serve("/report", 200, "", 90, 2)
			b.serve("/users", 200, "", 900, 0.01)
		})
		for rank, route := range map[string]string{"requests": "/users", "failures": "/orders", "latency": "/report"} {
			for _, every := range []time.Duration{0, step} {
				got, topErr := r.Read(t.Context(), api.TrafficQuery{By: api.ByEndpoint, Top: 1, Rank: rank, Since: at(0), Until: at(2), Step: every})
				want, err := r.Read(t.Context(), api.TrafficQuery{Filters: api.Filters("").With("not_route", route), Since: at(0), Until: at(2), Step: every})
				if err := errors.Join(topErr, err); err != nil {
					t.Fatal(err)
				}
				for i := range want.Rows {
					want.Rows[i].Rest = true
				}
				rest := slices.DeleteFunc(got.Rows, func(row api.TrafficRow) bool { return row.Route == route })
				if got.RestKeys != 2 || !reflect.DeepEqual(rest, want.Rows) {
					t.Errorf("by %s in steps of %v: got %d keys in %+v; want 2 in %+v", rank, every, got.RestKeys, rest, want.Rows)
				}
			}
		}
	})
}
