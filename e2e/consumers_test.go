//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// consumersConfig has an API key for each name: key-0, key-1 and so on, in the parameter k.
// They open /orders, and lack the role for /admin.
func consumersConfig(t *testing.T, names ...string) object {
	backend := httptest.NewServer(respondWith(`{}`))
	t.Cleanup(backend.Close)
	keys := make([]object, len(names))
	for i, name := range names {
		keys[i] = object{"key": fmt.Sprint("key-", i), "@name": name, "roles": []string{"orders"}}
	}
	endpoint := func(role string) object {
		e := drillEndpoint("/"+role, backend.URL)
		e["timeout"], e["extra_config"] = "1m", object{"auth/api-keys": object{"roles": []string{role}}}
		return e
	}
	conf := drillConfig(endpoint("orders"), endpoint("admin"))
	conf["extra_config"] = object{"auth/api-keys": object{"strategy": "query_string", "identifier": "k", "keys": keys}}
	return conf
}

// TestConsumerFromKeyToPage follows the requests of API keys to the command and the page, where
// one of the consumers is then erased.
func TestConsumerFromKeyToPage(t *testing.T) {
	testkit.Parallel(t)
	const odd = `../<b>a&b</b> "c"?#%2F+🚀`
	c := startManager(t)
	conf := consumersConfig(t, "acme", odd)
	conf["extra_config"].(object)["@objective"] = object{"target": 99.9, "latency": "1ns"}
	n := c.addNode("gw", conf)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw": api.Alive})
	testkit.WaitFor(t, "the node serves", func() error { return once(defaultClient, "http://"+n.addr+"/__health") })
	for i, path := range []string{"/orders?k=key-0", "/orders?k=key-0", "/orders?k=key-0", "/orders?k=key-1", "/admin?k=key-1", "/orders?k=unknown"} {
		if status := statusAt(n, path, ""); (status == http.StatusOK) != (i < 4) {
			t.Fatalf("GET %s: status %d", path, status)
		}
	}
	n.stop(t) // which exports at once
	testkit.WaitFor(t, "the command lists both consumers", func() error {
		out := strings.Join(strings.Fields(c.must("consumers")), " ")
		if !strings.Contains(out, "acme (new) 3 0 0 0") || !strings.Contains(out, odd+" (new) 2 0 1 0") {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})

	p := newTab(t, chromium.Start(t), c)
	const rows = `[...document.querySelectorAll('[data-testid^="consumer-row-"] bdi')].map(e => e.textContent).join()`
	lists := func(names string) {
		t.Helper()
		p.wait("the list has "+names, rows+" === "+string(must(json.Marshal(names))))
	}
	p.open(c.base + "/objective?name=service")
	p.wait("the budget by consumer", shows("budget-of-acme", "-99,900")+` && document.querySelector('[data-testid="chart-budget"] canvas')`)
	p.accessible("an objective")
	p.open(c.base + "/endpoint?method=GET&route=/admin")
	p.click("by-consumer")
	lists(odd)
	p.open(c.base + "/consumers?w=15m")
	lists("acme," + odd)
	if csv := eval[string](p, `fetch(document.querySelector('[data-testid="export-csv"]').href).then(r => r.text())`); !strings.Contains(csv, "acme") {
		t.Errorf("the export lacks acme:\n%s", csv)
	}
	p.typeInto("search", "ACM")
	p.clickOn(`[aria-label="Suggestions"] button`)
	lists("acme")
	p.click("filter-consumer")
	p.typeInto("show", "failing")
	lists(odd)
	p.clickOn(`[data-col="consumer"] a`)
	p.wait("the consumer's page", shows("tile-requests", "2")+` && document.querySelector('[data-testid="chart-requests"] canvas') && `+shows("endpoint-row-GET /admin", "missing role"))
	p.accessible("a consumer")
	p.click("requests-rejected")
	p.wait("its failed request", shows("filter-consumer", odd)+` && document.querySelector('[data-testid^="request-row-"] [data-col="consumer"]')`)
	p.open(c.base + "/consumer?name=" + url.QueryEscape(odd))
	p.wait("its page again", settled+" && "+shows("quotas-default", "default"))
	p.act("erase")
	p.confirm("its 2 requests")
	p.wait("it is erased", `document.body.textContent.includes('No usage is stored')`)
	p.open(c.base + "/consumers")
	lists("acme")
	p.wait("the total is the same", shows("tile-requests", "6")+" && "+shows("consumer-row-", "other consumers"))
	p.calm("the consumers")
}
