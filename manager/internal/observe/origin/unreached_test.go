package origin

import (
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
)

func TestDeadInstanceThatNoTraceHasReached(t *testing.T) {
	const (
		served  = ">orders 0 50, >>ads 1 2 ECONNREFUSED, >>stock 5 20, >>payments/"
		failed  = ">orders 0 50 500, >>ads 1 2 ECONNREFUSED, >>stock 5 20, >>payments/"
		onA     = served + "1/a 5 40"
		onB     = served + "2/b 5 40"
		deadB   = failed + "2/b 5 6 ECONNREFUSED"
		deadC   = failed + "2/c 5 6 ECONNREFUSED"
		named   = "in orders, at its call to payments"
		unnamed = "in orders, at its call to an HTTP service"
	)
	// Instance c is called at its name and a suffix, and all others at ":80/charges/1".
	for name, tt := range map[string]struct{ harmed, healthy, suffix, want string }{
		"one of two is known":   {deadB + "|" + deadC, onA + "|" + onB, ":80/charges/2", named},
		"none of two is known":  {deadB + "|" + deadC, onA, ":80/charges/2", named},
		"another path":          {deadC, onA, ":80/fraud/2", unnamed},
		"another host and port": {deadC, onA, ":81/charges/2", unnamed},
		"both are called":       {deadC + ", >>payments/1/a 5 40", onA, ":80/charges/2", unnamed},
		"two services fit":      {">orders 0 9 500, >>payments/2/c 5 6 ECONNREFUSED", onA, ":80/charges/2", unnamed},
		"it never sent spans":   {deadC, onA + "|" + served + "2/c? 5 40", ":80/charges/2", unnamed},
	} {
		s := Sample{Harmed: requestsOf(tt.harmed), Spared: requestsOf(onA), Healthy: requestsOf(tt.healthy)}
		for v := range visitsOf(slices.Concat(s.Harmed, s.Spared, s.Healthy)...) {
			for _, c := range v.calls {
				suffix := ":80/charges/1"
				if c.address == "paymentsc" {
					suffix = tt.suffix
				}
				port, _, _ := strings.Cut(suffix, "/")
				c.url = "http://" + string(c.address) + suffix
				c.address += binnacle.BackendID(port)
			}
		}
		if got := OfErrors(s); len(got) != 1 || got[0].Place() != tt.want {
			t.Errorf("%s: got %+v; want one origin %s", name, got, tt.want)
		}
	}
}
