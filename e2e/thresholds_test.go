//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestAThresholdIsSetOnAPhone sets an alert on the traffic of a stock gateway, beside one from the manager's flags.
func TestAThresholdIsSetOnAPhone(t *testing.T) {
	testkit.Parallel(t)
	box := startPostbox(t)
	c := startManager(t, "--alert-webhook", "slack="+box.URL+"/chat", "--alert-page-url", "http://binnacle.test",
		"--alert-threshold", "requests above 100000 in 1m route=GET /pay service=shop name=Flood")
	backend := httptest.NewServer(respondWithStatus(http.StatusPaymentRequired, "{}"))
	t.Cleanup(backend.Close)
	conf := func() object {
		return object{"version": 3, "endpoints": []object{{
			"endpoint": "/pay", "output_encoding": "no-op",
			"backend": []object{{"host": []string{backend.URL}, "url_pattern": "/", "encoding": "no-op"}},
		}}}
	}
	// The stock gateway reports first, so it has the group without a name.
	for _, start := range []func() string{
		func() string { return c.startTracingStock(conf()) },
		func() string { return c.addNode("gw-1", conf()).addr },
	} {
		gateway := start()
		t.Cleanup(repeat(t, time.Second, func(int) { _ = once(defaultClient, "http://"+gateway+"/pay") }))
		c.awaitCLI(0, "/pay", "traffic", "--by", "endpoint")
	}
	c.awaitCLI(0, "/pay", "traffic", "--by", "endpoint", "--group", "default")
	if _, stderr, code := c.cli("thresholds", "set", "p95 above 800ms in 5m", "--service", "shop", "--yes"); code != 3 || !strings.Contains(stderr, "750ms or 1s") {
		t.Errorf("a latency between two buckets: got exit code %d and %q; want the bounds", code, stderr)
	}

	phone := newTab(t, browser(t, 390, 800), c)
	phone.do(chromedp.EmulateViewport(390, 800))
	phone.open(c.base + "/traffic?group=default&method=GET&route=/pay")
	phone.click("alert-me")
	phone.typeInto("threshold-of", "402")
	phone.typeInto("threshold-value", "0")
	phone.typeInto("threshold-window", "1m")
	phone.wait("the trial is there", shows("threshold-trial", "402 above 0 in 1m at GET /pay, in default"))
	phone.wait("the fields have their frames", `getComputedStyle(document.querySelector('[data-testid="threshold-value"]')).borderTopWidth !== "0px"`)
	phone.accessible("the dialog of a threshold")
	phone.wait("the dialog fits", `(d => d.scrollWidth <= d.clientWidth)(document.querySelector('dialog[open]'))`)
	phone.click("confirm")
	phone.wait("it is saved", `document.querySelector('[data-testid^="progress-threshold"] a')`)

	testkit.WaitFor(testkit.Within(t, 3*time.Minute), "the chat hears of it", func() bool {
		return box.count("/chat", "with status 402 at GET /pay in 1m, above 0") > 0
	})
	if box.count("/chat", "http://binnacle.test/traffic?") == 0 {
		t.Error("the message has no link to the traffic")
	}
	states := map[string]api.ThresholdState{}
	for _, one := range must(c.client.Thresholds(t.Context())) {
		states[one.Name] = one.State
	}
	if states[""] != api.ThresholdFiring || len(states) != 2 || states["Flood"] == api.ThresholdFiring {
		t.Errorf("got the states %v; want two, of which the one without a name fires", states)
	}
	if out, _, _ := c.cli("status"); !strings.Contains(out, "with status 402") {
		t.Errorf("got the status %s; want the alert", out)
	}

	phone.open(c.base + "/thresholds")
	phone.wait("it is listed", fmt.Sprintf("document.body.textContent.includes(%q)", "Firing since"))
	phone.accessible("the thresholds")
	phone.click("remove-threshold")
	box.await(t, "/chat", "has ended")
	if out := c.must("audit"); !strings.Contains(out, "threshold") {
		t.Errorf("got the audit log %s; want the threshold", out)
	}
	phone.calm("the thresholds")
}
