//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// A nameLab is a stock gateway whose backends send no spans. The cart has two hosts, of which the second fails. Rates
// and labels share a host, and labels fails.
type nameLab struct {
	*cluster
	gateway                     string
	cart1, cart2, rates, labels string
	// rounds and failedCarts are the clients' log.
	rounds, failedCarts int
}

const nameLabCart1, nameLabCart2, nameLabApps = "127.0.0.31", "127.0.0.32", "127.0.0.33"

func TestATeamNamesItsBackends(t *testing.T) {
	stock.Require(t, stock.Version{Major: 2, Minor: 9}, "the hosts of calls")
	testkit.Parallel(t)
	l := &nameLab{cluster: startManager(t)}
	l.startGateway()
	l.must("backends", "name", "rates", l.rates)
	testkit.WaitFor(t, "spans show that rates shares its host", func() bool {
		l.sendRound()
		return strings.Contains(l.must("backends", "names"), "counted with the other ports of "+nameLabApps)
	})
	l.must("backends", "name", "cart", "http://"+l.cart1, nameLabCart2)
	l.must("backends", "name", "labels", l.labels)

	servedCarts := 2*l.rounds - l.failedCarts
	l.awaitOutput(fmt.Sprintf(`(?m)^cart +%d +%d .* %d `, 2*l.rounds, servedCarts, l.failedCarts), "traffic", "--by", "backend-name", "--since", "1h")
	l.awaitOutput(`(?m)^cart .*\n  127.0.0.31 .* cart\n  127.0.0.32 .* cart$`, "backends")
	l.awaitOutput(fmt.Sprintf(`(?s)127.0.0.32 +%d .*\n%d requests`, l.failedCarts, 2*l.rounds), "backends", "show", "cart", "--since", "1h")
	l.awaitOutput(`also have its calls to `+l.labels+` \(labels\)`, "traffic", "--backend", l.rates, "--since", "1h")
	l.awaitOutput(`backend rates had no outage.\nA stock KrakenD counts its calls together`, "incidents", "--backend", "rates")
	for backend, want := range map[string]int{"cart": 2 * l.rounds, "labels": l.rounds, l.rates: l.rounds, nameLabApps: 2 * l.rounds} {
		testkit.WaitFor(t, "the requests of "+backend+" are those of the clients' log", func() error {
			var list api.RequestList
			err := l.get("/v1/requests?limit=500&backend="+backend, l.token("admin.token"), &list)
			if err == nil && len(list.Items) != min(want, 500) {
				err = fmt.Errorf("got %d; want %d", len(list.Items), want)
			}
			return err
		})
	}
	l.awaitOutput(`\(status 503\) at `+l.labels, "requests", "--backend", "labels", "--limit", "1")
	for _, command := range [][]string{{"traffic", "--backend"}, {"requests", "--backend"}, {"backends", "show"}} {
		if stdout, stderr, _ := l.cli(append(command, "crat")...); strings.Contains(stdout, "127.0.0.") || !strings.Contains(stderr, `"crat"`) {
			t.Errorf("%v: got %s%s; want no traffic, and the name of the unknown backend", command, stdout, stderr)
		}
	}
	l.awaitOutput(`No gateway has called 127.0.0.41\.`, "backends", "name", "typo", "127.0.0.41")
	t.Run("on the page", func(t *testing.T) { l.renameOnPage(newTab(t, chromium.Start(t), l.cluster)) })
}

func (l *nameLab) startGateway() {
	serve := func(host string, status int) string {
		backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, `{"ok": true}`)
		}))
		backend.Listener.Close()
		backend.Listener = must(net.Listen("tcp", host+":0"))
		backend.Start()
		l.t.Cleanup(backend.Close)
		return hostOf(backend.URL)
	}
	l.cart1, l.cart2 = serve(nameLabCart1, http.StatusOK), serve(nameLabCart2, http.StatusServiceUnavailable)
	l.rates, l.labels = serve(nameLabApps, http.StatusOK), serve(nameLabApps, http.StatusServiceUnavailable)
	port := testkit.FreePorts(l.t, 1)[0]
	file := filepath.Join(l.dir, "krakend.json")
	writeJSON(l.t, file, json.RawMessage(fmt.Sprintf(`{
		"version": 3, "listen_ip": "127.0.0.1", "port": %d, "timeout": "20s",
		"extra_config": {"telemetry/opentelemetry": {
			"service_name": "shop", "metric_reporting_period": 10,
			"exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]}
		}},
		"endpoints": [
			{"endpoint": "/cart", "backend": [{"host": ["http://%s", "http://%s"], "url_pattern": "/"}]},
			{"endpoint": "/rates", "backend": [{"host": ["http://%s"], "url_pattern": "/"}]},
			{"endpoint": "/labels", "backend": [{"host": ["http://%s"], "url_pattern": "/"}]}
		]
	}`, port, netip.MustParseAddrPort(l.grpc).Port(), l.cart1, l.cart2, l.rates, l.labels)))
	startCommand(l.t, "stock", stock.Program(l.t), "run", "-c", file)
	l.gateway = fmt.Sprint("127.0.0.1:", port)
	testkit.WaitFor(l.t, "the stock gateway listens", listens(l.gateway))
}

// sendRound makes two calls to each of the cart and the shared host.
func (l *nameLab) sendRound() {
	for _, path := range []string{"/cart", "/cart", "/rates", "/labels"} {
		response := must(http.Get("http://" + l.gateway + path))
		response.Body.Close()
		if path == "/cart" && response.StatusCode != http.StatusOK {
			l.failedCarts++
		}
	}
	l.rounds++
}

// awaitOutput repeats a command until its output or its warnings match a pattern.
func (l *nameLab) awaitOutput(pattern string, args ...string) {
	l.t.Helper()
	testkit.WaitFor(l.t, strings.Join(args, " "), func() error {
		stdout, stderr, code := l.cli(args...)
		if code != 0 || !regexp.MustCompile(pattern).MatchString(stdout+stderr) {
			return fmt.Errorf("got %d with %s%s; want %s", code, stdout, stderr, pattern)
		}
		return nil
	})
}

func (l *nameLab) renameOnPage(p *tab) {
	p.open(l.base + "/traffic?by=backend&w=1h")
	p.wait("the cart has one row, which names its failing host", shows("backend-row-cart", "2 hosts")+" && "+shows("backend-row-cart", "at "+nameLabCart2))
	p.wait("a name that fits nothing says so", shows("backend-name-typo", "No gateway has called"))
	p.accessible("the names of backends")

	p.click("name-backend")
	p.typeInto("backend-name", "basket")
	p.typeInto("backend-hosts", l.cart1+" "+nameLabCart2)
	p.click("confirm")
	p.wait("the row has the new name", lacks("ask")+" && "+shows("backend-row-basket", "2 hosts"))
	p.clickOn(`[data-testid="backend-row-basket"] a`)
	p.wait("it leads to its hosts", shows("backend-row-"+nameLabCart1, "basket")+" && "+shows("backend-row-"+nameLabCart2, "basket"))

	p.wait("only its name is listed", lacks("backend-name-typo")+" && "+shows("backend-name-basket", nameLabCart1))
	p.click("unname")
	p.click("confirm")
	p.wait("the name is unknown", shows("notice", "is unknown"))
}
