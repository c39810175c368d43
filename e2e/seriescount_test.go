//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestSeriesOfANode holds the count from which the manual's sizes follow. If a change needs more
// series, run `make bench-regress` before raising it.
func TestSeriesOfANode(t *testing.T) {
	testkit.Parallel(t)
	const endpoints, backends, maxSeries = 20, 10, 175
	var list []any
	for b := range backends {
		backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(backend.Close)
		for e := b; e < endpoints; e += backends {
			list = append(list, object{"endpoint": fmt.Sprint("/e", e), "output_encoding": "no-op", "backend": []any{object{"host": []string{backend.URL}, "url_pattern": "/"}}})
		}
	}
	c := startManager(t)
	n := c.addNode("counted", object{"version": 3, "timeout": "1m", "endpoints": list})
	id := c.waitStates(testkit.Timeout, map[string]api.NodeState{"counted": api.Alive})[0].ID
	for e := range endpoints {
		if err := once(http.DefaultClient, fmt.Sprintf("http://%s/e%d", n.addr, e)); err != nil {
			t.Fatal(err)
		}
	}
	ofNode := fmt.Sprintf(`instance=%q`, id)
	// These are the last to appear: the agent's own metrics, and the roll-ups for charts.
	c.expectNumber(`count(group by (job) ({job=~"binnacle-(agent|gateway)",`+ofNode+`}))`, 2, 2)
	c.expectNumber(`count(`+binnacle.RollupNodeBackendEven+`{`+ofNode+`})`, backends, backends)
	c.expectNumber(`count({`+ofNode+`})`, 2*endpoints, maxSeries)
}
