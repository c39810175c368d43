//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// planted matches each secret of a secretsLab, with the name of its place.
var planted = regexp.MustCompile(`(?i)planted[a-z]+`)

// A secretsLab has Traefik before a stock KrakenD, and a node. Their file and their clients have a secret in each place.
type secretsLab struct {
	*cluster
	// sent has what the manager has forwarded, and its messages.
	sent    testkit.Buffer
	backend string
	// calls counts those that the stock gateway has made to the vendor.
	calls int
}

func newSecretsLab(t *testing.T) *secretsLab {
	l := &secretsLab{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = l.sent.Write(inflated(must(io.ReadAll(r.Body))))
			return
		}
		w.Header().Set("Set-Cookie", "session=plantedsetcookie")
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"ok": true}`)
	}))
	t.Cleanup(server.Close)
	l.backend = hostOf(server.URL)
	l.cluster = prepareManager(t, "--forward-otlp", server.URL, "--alert-webhook", "slack="+server.URL+"/chat", "--alert-webhook", server.URL+"/program")
	return l
}

func plantedJWT(place string) string {
	return "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJ3cmVuIn0.planted" + place
}

// file returns the configuration. The routes of the vendor's two backends differ only in their keys.
func (l *secretsLab) file(more string) map[string]any {
	var conf map[string]any
	text := strings.NewReplacer("MORE", more, "BACKEND", l.backend, "CLOSED", testkit.FreeAddr(l.t), "JWT", plantedJWT("patternpath")).Replace(`{
		"version": 3, "timeout": "20s",
		"extra_config": {"telemetry/opentelemetry": {
			MORE "trace_sample_rate": 1, "metric_reporting_period": 1,
			"layers": {"global": {"report_headers": true}, "proxy": {"report_headers": true}, "backend": {"traces": {"report_headers": true, "round_trip": true}}}}},
		"endpoints": [
			{"endpoint": "/orders", "input_query_strings": ["*"], "input_headers": ["*"], "backend": [
				{"host": ["http://BACKEND"], "url_pattern": "/tides?api_key=plantedfirstkey", "group": "a"},
				{"host": ["http://BACKEND"], "url_pattern": "/tides?api_key=plantedsecondkey", "group": "b"}]},
			{"endpoint": "/verify/{token}/{shipping_id}", "backend": [
				{"host": ["http://BACKEND"], "url_pattern": "/v1alpha1/plantedpathkey5a6c81e0d4b7/oauth2callback/{token}/{shipping_id}"}]},
			{"endpoint": "/reset/{id}", "input_query_strings": ["*"], "backend": [
				{"host": ["http://shop:plantedhost@CLOSED"], "disable_host_sanitize": true, "url_pattern": "/JWT/{id}?sig=plantedfailingkey"}]}
		]}`)
	if err := json.Unmarshal([]byte(text), &conf); err != nil {
		l.t.Fatal(err)
	}
	return conf
}

func (l *secretsLab) startStockGateway() (url string) {
	address := netip.MustParseAddrPort(testkit.FreeAddr(l.t))
	conf := l.file(fmt.Sprintf(`"service_name": "shop", "exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]},`, netip.MustParseAddrPort(l.grpc).Port()))
	conf["listen_ip"], conf["port"] = "127.0.0.1", address.Port()
	startCommand(l.t, "stock", stock.Program(l.t), "run", "-c", jsonFile(l.t, conf))
	testkit.WaitFor(l.t, "the stock gateway listens", listens(address.String()))
	return "http://" + address.String()
}

// visit makes the requests of a client at a gateway.
func (l *secretsLab) visit(gateway string, paths ...string) {
	const query = "?page=2&key=plantedkey&code=plantedcode&pwd=plantedpwd&to=plantedmail@example.org"
	for _, path := range paths {
		req := must(http.NewRequest(http.MethodGet, gateway+path+query, nil))
		req.Header = http.Header{
			"Authorization": {"Bearer plantedbearer"}, "Cookie": {"id=plantedcookie"}, "X-Api-Key": {"plantedheader"},
			"Referer": {"https://shop.example/?token=plantedreferer"}, "User-Agent": {"shop bnk_plantedagent"}, "X-Request-Id": {plantedJWT("requestid")},
			"X-Appkey": {"plantedappkey71"}, "X-Vendor": {"plantedvendor5a6c81e0d4b7"},
		}
		resp := must(defaultClient.Do(req))
		resp.Body.Close()
	}
}

func (l *secretsLab) visitStockGateway(url string) {
	l.visit(url, "/orders", "/reset/"+plantedJWT("path"), "/verify/plantedparameter/"+orderID, "/nowhere/"+plantedJWT("unrouted"))
	l.calls += 2
}

// awaitCalls waits until both the counts and PromQL have exactly the calls to the vendor.
func (l *secretsLab) awaitCalls() {
	testkit.WaitFor(l.t, "the calls to the vendor are counted", func() error {
		var counted uint64
		for _, r := range must(l.client.Traffic(l.t.Context(), api.TrafficQuery{By: "backend", Route: "/orders"})).Rows {
			if r.Backend == "127.0.0.1" { // A stock KrakenD reports no port.
				counted += r.Requests
			}
		}
		inPromQL, err := promScalar(l.cluster, `sum(http_client_duration_count{job="shop", http_route=~"/tides.*"})`)
		if err == nil && (counted != uint64(l.calls) || inPromQL != float64(l.calls)) {
			err = fmt.Errorf("got %d, and %v in PromQL; want %d", counted, inPromQL, l.calls)
		}
		return err
	})
}

// answers returns what each role reads at each route that has no configuration, with the backup and the support bundle.
func (l *secretsLab) answers() map[string]string {
	var description struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal(openapi.JSON, &description); err != nil {
		l.t.Fatal(err)
	}
	paths := []string{`/prometheus/api/v1/series?match[]={__name__!=""}`, "/prometheus/api/v1/status/tsdb?limit=1000", `/prometheus/api/v1/query_exemplars?query={job="shop"}`}
	for _, name := range []string{"http_route", "clientname"} {
		paths = append(paths, "/prometheus/api/v1/label/"+name+"/values")
	}
	for _, service := range []string{"shop", "traefik", "binnacle-gateway"} {
		paths = append(paths, tracesOf+service, "/jaeger/api/services/"+service+"/operations")
	}
	incidents := must(l.client.Incidents(l.t.Context(), time.Now().Add(-time.Hour), time.Now()))
	for path, methods := range description.Paths {
		isRead := methods["get"] != nil && !strings.HasSuffix(path, "/stream") && !strings.HasPrefix(path, "/debug/")
		for _, in := range incidents {
			if isRead && strings.HasPrefix(path, "/v1/incidents/{id}") {
				paths = append(paths, strings.Replace(path, "{id}", in.ID, 1))
			}
		}
		if path = strings.Replace(path, "{group}", "default", 1); isRead && !strings.Contains(path, "{") {
			paths = append(paths, path)
		}
	}
	tokens := map[string]string{"nobody": "", "reader": l.token("reader.token"), "admin": l.token("admin.token")}
	for _, role := range []string{"viewer", "operator"} {
		tokens[role] = must(l.client.CreateToken(l.t.Context(), api.NewToken{Kind: "api", Name: "a " + role, Role: role})).Secret
	}
	found := map[string]string{}
	for role, token := range tokens {
		for _, path := range paths {
			req := must(http.NewRequest(http.MethodGet, l.base+path, nil))
			if token != "" {
				req.Header.Set("Authorization", "Bearer "+token)
			}
			resp := must(defaultClient.Do(req))
			found[role+" at "+path] = string(inflated(must(io.ReadAll(resp.Body))))
			resp.Body.Close()
		}
	}
	for _, in := range incidents {
		found["the report of "+in.ID] = l.must("incidents", "report", in.ID)
	}
	for name, content := range readBundle(l.t, []byte(l.must("support-bundle", "-"))) {
		found["the bundle's "+name] = content
	}
	backup := filepath.Join(l.t.TempDir(), "backup")
	l.must("backup", "--include-traffic", backup)
	found["the backup"] = string(inflated(must(os.ReadFile(backup))))
	return found
}

// wantNoSecrets searches all places. Some must have a text, so that the search does not pass for lack of data.
func (l *secretsLab) wantNoSecrets(found, wanted map[string]string) {
	for place, want := range wanted {
		if !strings.Contains(found[place], want) {
			l.t.Errorf("%s lacks %q, so the search proves nothing: %.300q", place, want, found[place])
		}
	}
	for place, content := range found {
		secrets := planted.FindAllString(content, -1)
		slices.Sort(secrets)
		if len(secrets) > 0 {
			l.t.Errorf("%s has %q", place, slices.Compact(secrets))
		}
	}
}

const (
	maskedRoute = "/tides?api_key=REDACTED"
	// maskedCall has the ids and versions that must stay.
	maskedCall = "/v1alpha1/REDACTED/oauth2callback/REDACTED/" + orderID
	orderID    = "0b7e3c1a-52f4-4d8e-9a61-7c2d9e4f1a03"
	// tracesOf begins the search for all traces of a service.
	tracesOf = "/jaeger/api/traces?limit=200&start=1&service="
)

func TestNoGatewayLeaksASecret(t *testing.T) {
	testkit.Parallel(t)
	traefik := needCommand(t, "traefik")
	l := newSecretsLab(t)
	l.runManager()
	direct := l.startStockGateway()
	front, _ := startTraefik(t, l.cluster, traefik, direct, direct)
	testkit.WaitFor(t, "Traefik listens", listens(hostOf(front)))
	n := l.addNode("gw", l.file(""))
	l.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})

	testkit.WaitFor(t, "a chat hears of the failures, and all spans have arrived", func() error {
		for range 5 {
			l.visitStockGateway(direct)
			l.visit("http://"+n.addr, "/orders", "/reset/"+plantedJWT("path"), "/verify/plantedparameter/"+orderID)
			l.visit(front, "/legacy", "/nowhere/"+plantedJWT("front"))
		}
		services := l.must("api", "GET", "/jaeger/api/services")
		if !strings.Contains(l.sent.String(), "requests to GET /reset") || !strings.Contains(services, "traefik") || !strings.Contains(services, "shop") {
			return fmt.Errorf("got the services %s, and the incidents %s", services, l.must("incidents"))
		}
		return nil
	})
	l.awaitCalls()
	found := l.answers()
	l.manager.stop(t)
	found["what was sent"], found["the manager's log"] = l.sent.String(), l.manager.out.String()
	data := filepath.Join(l.dir, "manager")
	if err := filepath.WalkDir(data, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			store, _, _ := strings.Cut(must(filepath.Rel(data, path)), "/")
			found[store+"/"] += string(inflated([]byte(strings.TrimRight(string(must(os.ReadFile(path))), "\x00"))))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	l.wantNoSecrets(found, map[string]string{
		"viewer at /prometheus/api/v1/label/http_route/values": maskedRoute,
		"reader at " + tracesOf + "shop":                       "page=2",
		"reader at " + tracesOf + "traefik":                    "page=2",
		"reader at " + tracesOf + "binnacle-gateway":           "page=2",
		"what was sent": maskedRoute, "traces/": maskedRoute, "metrics/": maskedRoute, "the backup": "/tides",
	})
	for _, service := range []string{"shop", "binnacle-gateway"} {
		if !strings.Contains(found["reader at "+tracesOf+service], maskedCall) {
			t.Errorf("the traces of %s lack %s", service, maskedCall)
		}
	}
}

// Version 0.9.0 has stored the secrets of a lab's stock gateway. Package metrics tests that their series go on.
func TestStoredSecretsAreMaskedWhenTheyAreRead(t *testing.T) {
	testkit.Parallel(t)
	l := newSecretsLab(t)
	stored := released.Archive{Commit: "9c902eb0", Name: "secrets"}.Unpack(t)
	if err := os.CopyFS(l.dir, os.DirFS(stored)); err != nil {
		t.Fatal(err)
	}
	l.args = append(l.args, keepEverything...)
	l.runManager()
	l.wantNoSecrets(l.answers(), map[string]string{
		"viewer at /prometheus/api/v1/label/http_route/values": maskedRoute,
		"reader at /jaeger/api/services/shop/operations":       maskedRoute,
		"reader at " + tracesOf + "shop":                       "page=2",
		"the backup":                                           "/tides",
	})
}
