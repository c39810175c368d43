package silences

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
)

// BenchmarkCheckStored checks a silence for each tenth endpoint. Ten times both should take ten times as long.
func BenchmarkCheckStored(b *testing.B) {
	for _, endpoints := range []int{100, 1000} {
		b.Run(fmt.Sprint(endpoints, " endpoints"), func(b *testing.B) {
			x := &tally.Export{Node: "gw-1", Since: time.Now().Add(-time.Minute), Until: time.Now()}
			for i := range endpoints {
				count := tally.Count{Key: tally.Key{Method: "GET", Route: fmt.Sprintf("/r%d/{id}", i)}}
				x.Responses = append(x.Responses, tally.Timed{Count: count, Latency: []tally.Bucket{{N: 1}}})
			}
			traffic := new(tallytest.Store)
			traffic.Add(x)
			s := must(Open(b.Context(), Options{
				State: statetest.Memory(b), History: &nodeDown{}, Names: names, Changed: func() {}, Known: (&filters.Catalog{Metrics: traffic}).Known, Log: testkit.Log(b),
				Interval: func(binnacle.Group) time.Duration { return 0 },
				Rules:    func() []*rules.Group { return nil },
				Firing:   func() []api.Alert { return nil },
				Services: func() services.Directory { return directory },
			}))
			go s.Run(b.Context())
			for i := range endpoints / 10 {
				must(s.Create(b.Context(), request(fmt.Sprintf("endpoint = /r%d/:id", 10*i)), "ann"))
			}
			for b.Loop() {
				s.checkStored(b.Context())
			}
		})
	}
}
