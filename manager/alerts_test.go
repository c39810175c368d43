//go:build e2e

package manager

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// inbox takes the JSON webhooks of the manager and those of Alertmanager alike.
type inbox struct {
	url string
	got sync.Map // whole requests, by "status cluster: summary"
}

func newInbox(t *testing.T) *inbox {
	in := &inbox{}
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct {
			Alerts []struct {
				api.Alert
				Status string
			}
		}
		text, _ := io.ReadAll(r.Body) // A body that is cut is no JSON.
		if json.Unmarshal(text, &body) == nil {
			for _, a := range body.Alerts {
				in.got.Store(a.Status+" "+a.Labels["cluster"]+": "+a.Summary(), text)
			}
		}
	}))
	t.Cleanup(s.Close)
	in.url = s.URL
	return in
}

// await returns the request that has a message.
func (in *inbox) await(t *testing.T, message string) (request map[string]any) {
	t.Helper()
	testkit.WaitFor(t, message, func() bool {
		text, ok := in.got.Load(message)
		return ok && json.Unmarshal(text.([]byte), &request) == nil
	})
	return request
}

// wantAlike compares the manager's request with Alertmanager's. Its key and its common summary each have an ending.
func wantAlike(t *testing.T, own, peer map[string]any) {
	t.Helper()
	for _, name := range []string{"version", "status", "groupLabels", "commonLabels", "truncatedAlerts"} {
		if !reflect.DeepEqual(own[name], peer[name]) {
			t.Errorf("%s: got %v; want %v", name, own[name], peer[name])
		}
	}
	summaryOf := func(request map[string]any) any { return request["commonAnnotations"].(map[string]any)["summary"] }
	for _, pair := range [][2]any{{own["groupKey"], peer["groupKey"]}, {summaryOf(own), summaryOf(peer)}} {
		if !strings.HasPrefix(pair[0].(string), pair[1].(string)) {
			t.Errorf("got %q; want it to begin with %q", pair[0], pair[1])
		}
	}
}

// startAlertmanager runs the real one at addr, and has it pass each alert on to in.
func startAlertmanager(t *testing.T, addr string, in *inbox) {
	program, err := exec.LookPath("alertmanager")
	if err != nil {
		if program, err = exec.LookPath("prometheus-alertmanager"); err != nil {
			t.Skip("Alertmanager is not installed (Debian: prometheus-alertmanager)")
		}
	}
	dir := t.TempDir()
	config := fmt.Sprintf("route: {receiver: inbox, group_by: ['...'], group_wait: 0s, group_interval: 100ms}\n"+
		"receivers: [{name: inbox, webhook_configs: [{url: %q}]}]\n", in.url)
	if err := os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "--config.file=config.yaml", "--storage.path=.", "--cluster.listen-address=", "--web.listen-address="+addr)
	cmd.Dir, cmd.Stderr = dir, testkit.Output(t)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
}

// TestAlertsReachPeople follows a built-in rule from the metric to the API, the page,
// a webhook, and an Alertmanager that is down at first.
func TestAlertsReachPeople(t *testing.T) {
	direct, routed, addr := newInbox(t), newInbox(t), testkit.FreeAddr(t)
	m := startTest(t, func(o *Options) {
		o.AnonymousRole, o.Alerts.Interval, o.Alerts.Cluster = "admin", 200*time.Millisecond, "prod"
		o.Alerts.Webhooks, o.Alerts.Alertmanagers = []string{direct.url}, []string{"http://" + addr}
	})
	expiry := m.set.NewGauge("binnacle_certificate_expiry_timestamp_seconds", nil)
	summary := "The certificate of the manager " + m.name + " has expired or expires within two weeks"
	opening := direct.await(t, "firing prod: "+summary)

	for _, c := range [][2]string{
		{"/v1/alerts", summary},
		{"/v1/cluster", summary},
		{"/v1/cluster", "Receiver alertmanager-1"},
		{"/prometheus/api/v1/alerts", summary},
		{"/prometheus/api/v1/rules", "BinnacleBackendErrors"},
		{"/prometheus/api/v1/query?query=ALERTS", "BinnacleCertificateEnds"},
	} {
		testkit.WaitFor(t, c[0]+" has "+c[1], func() bool {
			var answer json.RawMessage
			getJSON(t, m, c[0], &answer)
			return strings.Contains(string(answer), c[1])
		})
	}

	startAlertmanager(t, addr, routed)
	wantAlike(t, opening, routed.await(t, "firing prod: "+summary))
	expiry.Set(float64(time.Now().AddDate(1, 0, 0).Unix()))
	resp, err := http.Post("http://"+m.HTTPAddr()+"/v1/alerts/test", "application/json", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	wantAlike(t, direct.await(t, "resolved prod: "+summary), routed.await(t, "resolved prod: "+summary))
	for _, in := range []*inbox{direct, routed} {
		in.await(t, "firing prod: Test alert from Binnacle")
	}
}
