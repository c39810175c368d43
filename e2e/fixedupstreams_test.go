//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestRestartsBehindFixedUpstreamsLoseNoRequest restarts nodes behind an nginx that checks no health. It repeats a POST
// only if the connection was refused.
func TestRestartsBehindFixedUpstreamsLoseNoRequest(t *testing.T) {
	testkit.Parallel(t)
	const longRequest, requestsBetween = 3 * time.Second, 200

	nginx := needCommand(t, "nginx")
	var long atomic.Int64
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		pause := 20 * time.Millisecond
		if strings.HasSuffix(r.URL.Path, "0") {
			pause = longRequest
			long.Add(1)
		}
		time.Sleep(pause) // Real time: the requests must be in flight when a node stops.
	}))
	t.Cleanup(backend.Close)
	c := startManager(t)
	c.drainDelay = "500ms"
	file := (&balanced{backend: backend}).config("any")
	upstreams := ""
	for _, name := range []string{"gw-1", "gw-2"} {
		upstreams += fmt.Sprintf("server %s max_fails=0;", c.addNode(name, file).addr)
	}
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive, "gw-2": api.Alive})
	front := c.startNginx(nginx, "upstream nodes {"+upstreams+"}", "proxy_pass http://nodes;")

	load := startFrontLoad("http://" + front)
	goOn := func() {
		before := load.count()
		testkit.WaitFor(t, "requests are answered", func() bool { return load.count() > before+requestsBetween })
	}
	goOn()
	for _, n := range c.nodes {
		n.stop(t)
		c.runNode(n)
		testkit.WaitFor(t, n.name+" listens again", listens(n.addr))
		goOn()
	}
	load.stop()
	calls := load.take()
	t.Logf("%d requests, of which %d took %v", len(calls), long.Load(), longRequest)
	if n, first := failures(calls); n > 0 {
		t.Errorf("%d of %d requests were lost; the first: %s", n, len(calls), first)
	}
}
