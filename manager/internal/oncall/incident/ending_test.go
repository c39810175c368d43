package incident

import (
	"fmt"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// The report that ends an incident can have a few slow or failed requests, as any traffic does.
func TestHarmThatEndsUnderTrafficHasRecovered(t *testing.T) {
	const (
		fast, slow = 20 * time.Millisecond, time.Second
		strayRate  = 0.1
	)
	fails := func(int) failure { return failure{reason: reason.BackendStatus, status: 500, backend: true} }
	for name, harm := range map[string]func(*route){
		"slowness": func(r *route) { r.latency = slow },
		"failures": func(r *route) { r.fail = fails },
	} {
		scene(t, name, func(f *fleet) {
			routes := f.manyRoutes(4, 3)
			for i, r := range routes {
				r.backend = binnacle.BackendID(fmt.Sprint("b", i, ":80"))
				strays := f.route(r.path, strayRate)
				strays.backend = r.backend
				harm(strays)
			}
			f.run(3 * time.Minute)
			for _, r := range routes {
				harm(r)
			}
			f.run(time.Minute)
			if len(f.lines()) == 0 {
				f.t.Fatal("got no incident")
			}
			for _, r := range routes {
				r.latency = fast
				r.fail = nil
			}
			for range 90 {
				f.run(2 * time.Second)
				for _, in := range f.history() {
					if in.Ending != "" {
						f.t.Fatalf("at %v: got %q; want a recovery", f.now.Sub(f.start), in.Ending)
					}
				}
			}
			f.await(0, time.Minute)
		})
	}
}
