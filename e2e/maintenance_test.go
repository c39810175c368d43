//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A maintenanceLab has the stock gateways of the service shop in production and in staging, a chat and PagerDuty.
type maintenanceLab struct {
	*cluster
	backend string
	// broken has the paths of the backend that fail, such as /staging/checkout.
	broken sync.Map

	mu       sync.Mutex        // guards received
	received map[string]string // all bodies, by the path of their receiver
}

// TestMaintenanceWakesNobody follows the manual: only production goes to PagerDuty, one endpoint is quiet, and
// Sunday has its maintenance.
func TestMaintenanceWakesNobody(t *testing.T) {
	stock.Require(t, stock.Version{Major: 2, Minor: 10}, "deploy_env")
	testkit.Parallel(t)
	l := startMaintenanceLab(t)
	// The first service gets the group without a name.
	l.startGateway("production")
	l.startGateway("staging")
	l.runManualsSilences()
	phone := newTab(t, browser(t, 390, 800), l.cluster)
	phone.do(chromedp.EmulateViewport(390, 800))
	l.silenceExport(phone)
	l.setAndDeleteObjective(phone)

	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("The chat got %s.\n%s%s%s", l.got("/chat"), l.describe("/v1/incidents"), l.describe("/v1/alerts"), l.describe("/v1/headline"))
		}
	})
	l.broken.Store("/production/export", true)
	l.broken.Store("/staging/checkout", true)
	testkit.WaitFor(t, "the chat hears of staging", func() bool { return strings.Contains(l.got("/chat"), "shop (staging)") })
	testkit.WaitFor(t, "the incident of /export is silenced", func() bool {
		list := must(l.client.Incidents(t.Context(), time.Time{}, time.Time{}))
		return slices.ContainsFunc(list, func(in api.Incident) bool { return len(in.SilencedBy) > 0 && in.Severity == api.Critical })
	})
	if out := l.must("silence", "add", "endpoint=/export", "--dry-run"); !strings.Contains(out, "held back 1 of the") {
		t.Errorf("got the preview %q; want the one incident of /export", out)
	}
	if out := l.must("incidents", "--environment", "production"); !strings.Contains(out, "/export") || strings.Contains(out, "/checkout") {
		t.Errorf("got the incidents %q; want only that of production", out)
	}
	if out := l.must("traffic", "--service", "shop", "--environment", "production", "--status", "5xx"); strings.Contains(out, "/checkout") {
		t.Errorf("got the failures %q; want only those of production", out)
	}
	if chat, pages := l.got("/chat"), l.got("/pagerduty"); strings.Contains(chat, "/export") || pages != "" {
		t.Errorf("the chat got %s, and PagerDuty %s; want nothing about /export or staging's pages", chat, pages)
	}

	l.broken.Store("/production/checkout", true)
	testkit.WaitFor(t, "PagerDuty hears of production", func() bool { return strings.Contains(l.got("/pagerduty"), "shop (production)") })
	if pages := l.got("/pagerduty"); strings.Contains(pages, "staging") || !strings.Contains(pages, "/checkout") {
		t.Errorf("PagerDuty got %s; want /checkout, and nothing about staging", pages)
	}
}

func startMaintenanceLab(t *testing.T) *maintenanceLab {
	l := &maintenanceLab{received: map[string]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A body that is cut lacks what the test waits for.
		l.mu.Lock()
		defer l.mu.Unlock()
		l.received[r.URL.Path] += string(body)
		if _, isBroken := l.broken.Load(r.URL.Path); isBroken {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(server.Close)
	key := filepath.Join(t.TempDir(), "pagerduty.key")
	if err := os.WriteFile(key, []byte(strings.Repeat("k", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	limit := regexp.MustCompile(`--alert-environments \S+`).Find(must(os.ReadFile("../docs/tasks/alerts.md")))
	flags := []string{"--alert-webhook", "slack=" + server.URL + "/chat", "--alert-pagerduty-key-file", key, "--alert-pagerduty-url", server.URL + "/pagerduty"}
	l.backend = server.URL
	l.cluster = startManager(t, append(flags, strings.Fields(string(limit))...)...)
	return l
}

// describe returns an answer of the manager for the log of a failure. The context of the test has ended by then.
func (l *maintenanceLab) describe(path string) string {
	body, _, err := l.client.Do(context.Background(), http.MethodGet, path, nil)
	return fmt.Sprintf("%s: %s %v\n", path, body, err)
}

func (l *maintenanceLab) got(path string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.received[path]
}

// startGateway returns when the manager has counted requests to both endpoints of the gateway.
func (l *maintenanceLab) startGateway(environment string) {
	port := testkit.FreePort(l.t)
	file := filepath.Join(l.dir, environment+".json")
	writeJSON(l.t, file, json.RawMessage(fmt.Sprintf(`{
		"version": 3, "listen_ip": "127.0.0.1", "port": %d, "host": [%q], "timeout": "20s",
		"extra_config": {"telemetry/opentelemetry": {
			"service_name": "shop", "deploy_env": %q, "metric_reporting_period": 5,
			"exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]}
		}},
		"endpoints": [
			{"endpoint": "/export", "backend": [{"url_pattern": "/%[3]s/export"}]},
			{"endpoint": "/checkout", "backend": [{"url_pattern": "/%[3]s/checkout"}]}
		]
	}`, port, l.backend, environment, netip.MustParseAddrPort(l.grpc).Port())))
	startCommand(l.t, environment, stock.Program(l.t), "run", "-c", file)
	address := fmt.Sprint("127.0.0.1:", port)
	testkit.WaitFor(l.t, "the stock gateway listens", listens(address))
	l.t.Cleanup(repeat(l.t, 50*time.Millisecond, func(i int) {
		if resp, err := http.Get("http://" + address + []string{"/export", "/checkout"}[i%2]); err == nil {
			resp.Body.Close()
		}
	}))
	testkit.WaitFor(l.t, environment+" is counted", func() bool {
		out, _, _ := l.cli("traffic", "--environment", environment)
		return strings.Contains(out, "/export") && strings.Contains(out, "/checkout")
	})
}

// runManualsSilences wants each example for the service shop taken without a warning. It ends them again, because
// the test may run on a Sunday.
func (l *maintenanceLab) runManualsSilences() {
	manual := string(must(os.ReadFile("../docs/guide/production.md")))
	examples := regexp.MustCompile(`(?m)^binnacle silence add service=shop .*$`).FindAllString(manual, -1)
	for _, example := range examples {
		l.shell(0, "Silence ", example)
	}
	silences := must(l.client.Silences(l.t.Context()))
	if len(silences) < 2 {
		l.t.Fatalf("got %d silences from the manual; want an endpoint and a maintenance", len(silences))
	}
	for _, s := range silences {
		if s.Warnings != nil {
			l.t.Errorf("the manual's silence %s has the warnings %q", s.Selector(), s.Warnings)
		}
		l.must("silence", "end", s.ID)
	}
	if _, stderr, _ := l.cli("silence", "add", "group=shop", "--for", "1h", "--reason", "a mistake"); !strings.Contains(stderr, "use service=shop") {
		l.t.Errorf("for a group that does not exist: got %q; want the name of the service", stderr)
	}
}

// silenceExport clicks a silence for one endpoint of production, and one for its Sundays that matches no harm.
func (l *maintenanceLab) silenceExport(p *tab) {
	p.wait("the rows have their names", `document.querySelector('[data-testid="service"] a[href*="environment=production"]')`)
	p.clickOn(`[data-testid="service"]:has(a[href*="environment=production"]) ` + testid("silence"))
	p.typeInto("silence-kind", "slow")
	p.click("silence-repeats")
	p.click("silence-sun")
	p.typeInto("silence-reason", "maintenance")
	p.wait("the preview is there", shows("silence-preview", "last 30 days"))
	p.accessible("the dialog of a silence")
	p.wait("the dialog fits", `(d => d.scrollWidth <= d.clientWidth)(document.querySelector('dialog[open]'))`)
	p.confirm("Silence shop (production)")
	p.wait("it is saved", `document.querySelector('[data-testid^="progress-silence"] a')`)

	p.clickOn(`[data-testid="service"] a[href*="environment=production"]`)
	p.clickOn(testid("endpoint-row-GET /export") + " a")
	p.wait("the endpoint is chosen", shows("filter-route", "/export"))
	p.click("silence")
	p.typeInto("silence-reason", "known to fail")
	p.confirm("Silence this traffic")
	p.wait("it is saved", `document.querySelector('[data-testid^="progress-silence"] a')`)
	p.open(l.base + "/incidents")
	p.wait("both are listed", shows("silences", "every sun from 02:00 to 04:00")+" && "+shows("silences", "endpoint=GET /export"))
	p.calm("the silences")
}

func (l *maintenanceLab) setAndDeleteObjective(p *tab) {
	count := func() int { return len(must(l.client.Objectives(l.t.Context()))) }
	p.open(l.base + "/objectives")
	p.wait("both environments have their availability", shows("availability", "shop (production)")+" && "+shows("availability", "shop (staging)"))
	p.typeInto("objective-target", "99.5")
	p.click("try-objective")
	p.click("save-objective")
	testkit.WaitFor(l.t, "the objective is saved", func() bool { return count() == 1 })
	p.click("delete-objective")
	p.confirm("Delete the objective?")
	testkit.WaitFor(l.t, "the objective is deleted", func() bool { return count() == 0 })
}
