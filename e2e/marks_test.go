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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestAMarkLowersAnOutageUntilItSpreads marks a backend of a stock gateway as optional in the night, on a phone.
func TestAMarkLowersAnOutageUntilItSpreads(t *testing.T) {
	stock.Require(t, stock.Version{Major: 2, Minor: 10}, "deploy_env")
	testkit.Parallel(t)
	const offers, prices = "127.0.0.32", "127.0.0.33"
	l := startMaintenanceLab(t)
	l.startHomePage("127.0.0.31", offers, prices)
	l.must("backends", "name", "offers", offers)
	phone := newTab(t, browser(t, 390, 800), l.cluster)
	phone.do(chromedp.EmulateViewport(390, 800))

	phone.open(l.base + "/traffic?method=GET&route=/home")
	phone.click("mark-as-vital")
	phone.wait("the trial is there", shows("mark-trial", "no incident in the last 30 days"))
	phone.accessible("the dialog of a mark")
	phone.confirm("shop (production)")
	phone.wait("it is saved", `document.querySelector('[data-testid^="progress-mark"] a')`)

	l.broken.Store(offers, true)
	testkit.WaitFor(t, "PagerDuty hears of the missing part", func() bool { return strings.Contains(l.got("/pagerduty"), `"critical"`) })
	phone.open(l.base + "/incidents/" + l.awaitSeverity(api.Critical).ID)
	phone.click("mark-as-optional")
	phone.wait("the trial has the incident", shows("mark-trial", "critical to warning")+" && "+holds("mark-backend", offers))
	phone.wait("the dialog fits", `(d => d.scrollWidth <= d.clientWidth)(document.querySelector('dialog[open]'))`)
	phone.click("confirm")
	phone.wait("the incident says what the mark has done", `document.body.textContent.includes('Lowered from critical to a warning, because backend')`)
	l.awaitSeverity(api.Warning)
	if out := l.must("marks", "optional", "GET", "/home", "--backend", "offers", "--dry-run"); !strings.Contains(out, "changed none of 1 incident") {
		t.Errorf("got the trial %q; want that the name changes no more than its host", out)
	}

	l.broken.Store(prices, true)
	l.awaitSeverity(api.Critical)
	if chat := l.got("/chat"); strings.Contains(chat, "RESOLVED") || strings.Contains(chat, "RECOVERED") || strings.Contains(l.got("/pagerduty"), `"resolve"`) {
		t.Errorf("the chat got %s, and PagerDuty %s; want no all-clear", chat, l.got("/pagerduty"))
	}

	phone.open(l.base + "/")
	phone.clickOn(`a[href^="/marks"]`)
	phone.wait("both marks are listed", `document.querySelectorAll('[data-testid="mark-row-GET /home"]').length === 2`)
	phone.accessible("the marks")
	phone.click("remove-mark")
	testkit.WaitFor(t, "one mark is left", func() bool { return len(must(l.client.Marks(t.Context()))) == 1 })
	if out := l.must("audit"); !strings.Contains(out, "the mark of GET /home in ") {
		t.Errorf("got the audit log %s; want the marks", out)
	}
	phone.calm("the marks")
}

// startHomePage starts a gateway whose one endpoint merges the backends at some hosts. Those in l.broken fail.
func (l *maintenanceLab) startHomePage(hosts ...string) {
	var backends []object
	for _, host := range hosts {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if _, isBroken := l.broken.Load(host); isBroken {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprintf(w, "{%q: 1}", host)
		}))
		server.Listener.Close()
		server.Listener = must(net.Listen("tcp", host+":0"))
		server.Start()
		l.t.Cleanup(server.Close)
		backends = append(backends, object{"host": []string{server.URL}, "url_pattern": "/"})
	}
	port := testkit.FreePort(l.t)
	file := filepath.Join(l.dir, "krakend.json")
	writeJSON(l.t, file, json.RawMessage(fmt.Sprintf(`{
		"version": 3, "listen_ip": "127.0.0.1", "port": %d, "timeout": "20s",
		"extra_config": {"telemetry/opentelemetry": {
			"service_name": "shop", "deploy_env": "production", "metric_reporting_period": 5,
			"exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]}
		}},
		"endpoints": [{"endpoint": "/home", "backend": %s}]
	}`, port, netip.MustParseAddrPort(l.grpc).Port(), must(json.Marshal(backends)))))
	startCommand(l.t, "gateway", stock.Program(l.t), "run", "-c", file)
	address := fmt.Sprint("127.0.0.1:", port)
	testkit.WaitFor(l.t, "the stock gateway listens", listens(address))
	l.t.Cleanup(repeat(l.t, 50*time.Millisecond, func(int) {
		if resp, err := http.Get("http://" + address + "/home"); err == nil {
			resp.Body.Close()
		}
	}))
	testkit.WaitFor(l.t, "the endpoint is counted", func() bool {
		out, _, _ := l.cli("traffic")
		return strings.Contains(out, "/home")
	})
}

// awaitSeverity returns the incident of incomplete responses once it has a severity.
func (l *maintenanceLab) awaitSeverity(want api.Severity) (found api.Incident) {
	l.t.Helper()
	testkit.WaitFor(l.t, "the incident is "+string(want), func() error {
		list := must(l.client.Incidents(l.t.Context(), time.Time{}, time.Time{}))
		i := slices.IndexFunc(list, func(in api.Incident) bool {
			return in.ID != "" && in.Counts[api.HarmIncomplete] > 0 && in.Severity == want
		})
		if i < 0 {
			return fmt.Errorf("got %+v", list)
		}
		found = list[i]
		return nil
	})
	return found
}
