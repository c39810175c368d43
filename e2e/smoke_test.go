package e2e

import (
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestSmoke is the one run of the real programs in `make test`: a node joins, serves,
// takes a revision, and shows on the page. Each step waits for a condition, and none
// has to beat a timeout of the product.
func TestSmoke(t *testing.T) {
	testkit.Parallel(t)
	testkit.DependOn(t, "..")
	b, c := startBackends(t), startManager(t)
	n := c.addNode("gw-1", b.config())
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
	waitDiscovery(t, c, 1)

	const requests = 20
	for range requests {
		if err := once(defaultClient, "http://"+n.addr+"/healthy/1"); err != nil {
			t.Fatalf("GET /healthy/1: %v", err)
		}
	}

	next, file := b.configWith("/added"), filepath.Join(c.dir, "revision.json")
	next["timeout"] = "1m"
	writeJSON(t, file, next)
	if stdout, stderr, code := c.cli("config", "push", "--rollout=all", file); code != 0 {
		t.Fatalf("config push: exit code %d: %s%s", code, stdout, stderr)
	}
	if err := once(defaultClient, "http://"+n.addr+"/added"); err != nil {
		t.Fatalf("GET /added after the rollout: %v", err)
	}

	c.expectNumber(`sum(http_server_request_duration_seconds_count{http_route="/healthy/{id}"})`, requests, requests)
	c.expectText("/jaeger/api/traces?service=binnacle-gateway", "/healthy/{id}")

	// The page is a script that reads /v1. The browser tests of `make test-e2e` run it.
	script := regexp.MustCompile(`/assets/[^"]+\.js`).Find(download(t, c.base+"/"))
	if script == nil || len(download(t, c.base+string(script))) == 0 {
		t.Errorf("the page has no script, or %q is empty", script)
	}
	c.expectText("/v1/backends", hostOf(b.healthy.URL))
}

// download returns the body of a successful GET.
func download(t *testing.T, url string) []byte {
	t.Helper()
	resp, err := defaultClient.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s, %v", url, resp.Status, err)
	}
	return body
}
