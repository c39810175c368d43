//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/pagerduty"
)

// A postbox stands for chats, PagerDuty and a watchdog. It keeps the bodies by their paths.
type postbox struct {
	*httptest.Server
	mu     sync.Mutex
	bodies map[string][]string
}

func startPostbox(t *testing.T) *postbox {
	b := &postbox{bodies: map[string][]string{}}
	b.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A body that is cut lacks what the test waits for.
		b.mu.Lock()
		defer b.mu.Unlock()
		b.bodies[r.URL.Path] = append(b.bodies[r.URL.Path], string(body))
	}))
	t.Cleanup(b.Close)
	return b
}

// count returns how many messages to a path have a text.
func (b *postbox) count(path, text string) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, body := range b.bodies[path] {
		if strings.Contains(body, text) {
			n++
		}
	}
	return n
}

func (b *postbox) await(t *testing.T, path, text string) {
	t.Helper()
	testkit.WaitFor(t, path+" gets "+text, func() bool { return b.count(path, text) > 0 })
}

// TestAlertsAreSetUpInTheBrowser goes from an empty manager through all steps of the setup list that concern alerts.
func TestAlertsAreSetUpInTheBrowser(t *testing.T) {
	for _, width := range []int64{1280, 390} {
		t.Run(fmt.Sprint(width, " px"), func(t *testing.T) {
			testkit.Parallel(t)
			const chat = "/api/v10/webhooks/1/s3cret"
			box, c := startPostbox(t), startManager(t, "--alert-interval", "1s")
			p := newTab(t, browser(t, 1280, 900), c)
			p.do(chromedp.EmulateViewport(width, 900))

			p.click("open-setup")
			p.click("form-receiver")
			p.typeInto("receiver-url", box.URL+chat)
			p.wait("the form recognizes Discord", shows("receiver-help", "Integrations and Webhooks"))
			p.click("receiver-test")
			p.wait("the test is accepted", shows("receiver-outcome", "accepted the test"))
			if n, saved := box.count(chat, "Test alert"), must(c.client.Receivers(t.Context())); n != 1 || len(saved) != 0 {
				t.Fatalf("got %d test alerts and the receivers %+v; want one before anything is saved", n, saved)
			}
			p.click("receiver-save")

			p.click("add-receiver")
			p.typeInto("receiver-format", "pagerduty")
			p.typeInto("receiver-key", "short")
			p.typeInto("receiver-events", box.URL+"/pagerduty")
			p.typeInto("receiver-environments", "only")
			p.typeInto("receiver-environments-other", "production")
			p.click("receiver-environments-add")
			p.click("receiver-save")
			p.wait("the form names the fault, and keeps what was typed", shows("receiver-outcome", "key: it has 5 characters"))
			p.forgive()
			p.accessible("the form of a receiver")
			if eval[bool](p, "document.documentElement.scrollWidth > innerWidth") {
				t.Error("the form scrolls sideways")
			}
			p.typeInto("receiver-key", pagerduty.Key)
			p.click("receiver-save")
			p.wait("PagerDuty gets only production", shows("card-pagerduty", "Gets: environments production."))

			p.click("edit-discord")
			p.click("receiver-weekly")
			p.typeInto("receiver-weekday", "fri")
			p.typeInto("receiver-zone", "Europe/Berlin")
			p.click("receiver-save")
			p.wait("the chat gets the weekly message", shows("card-discord", "fri 09:00 Europe/Berlin"))

			p.click("save-links")
			p.wait("messages have links", shows("state-links", "Messages link to"))
			p.wait("the form proposes the browser's zone", `document.querySelector('[data-testid="time-zone-zone"]').value === Intl.DateTimeFormat().resolvedOptions().timeZone`)
			p.typeInto("time-zone-zone", "Asia/Tokyo")
			p.click("save-time-zone")
			p.wait("messages have the zone", shows("state-time-zone", "Asia/Tokyo"))
			p.typeInto("heartbeat-url", box.URL+"/watchdog")
			p.click("save-heartbeat")
			p.wait("the watchdog accepts a heartbeat", shows("state-heartbeat", "accepted the last one"))
			c.awaitCLI(0, "No message has been sent to pagerduty", "setup")
			c.must("alert", "test")
			box.await(t, chat, c.base+"/alerts")
			box.await(t, chat, " JST")
			if out := c.must("setup"); strings.Count(out, "missing") != 2 || strings.Contains(p.text(), "s3cret") {
				t.Errorf("got the steps %q and the page %q; want only the backups and the versions missing, and no secret", out, p.text())
			}
			editSilenceOnPage(t, c, p)
			p.calm("the setup")
		})
	}
}

// editSilenceOnPage changes the reason of a silence that repeats, and then ends it.
func editSilenceOnPage(t *testing.T, c *cluster, p *tab) {
	c.must("silence", "add", "backend=db", "--every", "sun", "--from", "02:00", "--until", "04:00", "--time-zone", "UTC", "--reason", "first")
	first := must(c.client.Silences(t.Context()))[0]
	c.must("silence", "edit", first.ID, "--every", "sat,sun")
	p.open(c.base + "/incidents")
	p.click("edit-silence")
	p.typeInto("silence-reason", "second")
	p.confirm("Edit the silence")
	p.wait("the second edit is saved", shows("silence-row-"+first.ID, "second"))
	got := must(c.client.Silences(t.Context()))
	if len(got) != 1 || got[0].Selector() != first.Selector() || got[0].Repeat == nil || len(got[0].Repeat.Weekdays) != 2 {
		t.Errorf("got %+v; want the first silence with both changes", got)
	}
	p.click("end-silence")
	p.confirm("later windows")
	testkit.WaitFor(t, "it has ended", func() bool { return must(c.client.Silences(t.Context()))[0].State == api.SilenceExpired })
	c.refuses("has ended", "silence", "edit", first.ID, "--expires", "90d")
}

// TestAStoredReceiverOutlivesItsLeader counts the messages of one outage, during which a receiver is added and the
// leader is lost.
func TestAStoredReceiverOutlivesItsLeader(t *testing.T) {
	testkit.Parallel(t)
	box := startPostbox(t)
	a := startManager(t, "--name", "a")
	g := newManagerGroup(a)
	g.invite("b", a)
	g.invite("c", a)
	leader := g.await("any one", "a", "b", "c")
	follower := g.by[g.except(leader)[0]]
	follower.must("receivers", "add", "early", "--format", "slack", "--url", box.URL+"/early")

	s := newStage(a, scene{name: "shop"})
	backend := s.backend()
	s.node(drillConfig(drillEndpoint("/orders", backend.URL)))
	s.client("/orders", 20)
	s.open()
	testkit.WaitFor(t, "healthy traffic is counted", func() bool {
		out, _, _ := a.cli("traffic", "--by", "endpoint")
		return strings.Contains(out, "/orders")
	})
	backend.set(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	const outage = "requests to GET /orders"
	box.await(t, "/early", outage)
	follower.must("receivers", "add", "late", "--key-file", textFile(t, pagerduty.Key), "--server", box.URL+"/late")
	box.await(t, "/late", outage)
	follower.must("receivers", "edit", "early", "--severity", "critical")
	testkit.WaitFor(t, "no message is in flight", func() bool {
		out, _, _ := follower.cli("alert", "-o", "json")
		return strings.Contains(strings.Join(strings.Fields(out), ""), `"open_at":["early","late"]`)
	})

	g.by[leader].manager.kill(t)
	g.await("one more failure", g.except(leader)...)
	follower.must("receivers", "add", "last", "--format", "slack", "--url", box.URL+"/last")
	box.await(t, "/last", outage)
	time.Sleep(6 * time.Second) // Real time: each receiver looks at its conversations within it, and could repeat one.
	for _, path := range []string{"/early", "/late", "/last"} {
		if n := box.count(path, outage); n != 1 {
			t.Errorf("%s got %d messages about the outage; want 1", path, n)
		}
	}
}

// TestSecretsOfReceiversNeverComeOut plants a marker as each secret. A server that repeats all it gets refuses them.
func TestSecretsOfReceiversNeverComeOut(t *testing.T) {
	testkit.Parallel(t)
	const marker = "planted"
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A body that is cut has fewer secrets.
		http.Error(w, fmt.Sprint(r.URL, r.Header, string(body)), http.StatusForbidden)
	}))
	defer echo.Close()
	host := hostOf(echo.URL)
	c := startManager(t, "--log-level", "debug", "--alert-interval", "1s")
	var outputs []string
	run := func(args ...string) {
		for _, format := range []string{"table", "json"} {
			stdout, stderr, _ := c.cli(append(args, "-o", format)...) // Refusals are searched too.
			outputs = append(outputs, stdout, stderr)
		}
	}
	key := textFile(t, marker+strings.Repeat("k", 32-len(marker)))
	for name, flags := range map[string][]string{
		"chat":  {"--format", "slack", "--url", "http://ann:planted-login@" + host + "/planted-path?key=planted-query"},
		"bot":   {"--url", "http://" + host + "/bot1:planted-token/sendMessage?chat_id=1"},
		"pager": {"--key-file", key, "--server", echo.URL},
		"mail":  {"--to", "ops@example.com", "--server", "smtps://" + host, "--user", "a@example.com", "--password-file", textFile(t, "planted password")},
		"wrong": {"--format", "telegram", "--url", "http://" + host + "/planted-path"},
	} {
		run(append([]string{"receivers", "add", name}, flags...)...)
		run("receivers", "test", name)
		run("receivers", "edit", name, "--severity", "critical")
	}
	run("receivers", "add", "http://"+host+"/planted-name", "--format", "json", "--url", echo.URL)
	run("receivers", "edit", "mail", "--server", "smtp://"+host, "--test")
	run("receivers", "edit", "chat", "--url", echo.URL+"/planted-second")
	run("receivers", "settings", "--heartbeat-url", echo.URL+"/planted-check", "--heartbeat-token-file", textFile(t, "planted-bearer"))
	testkit.WaitFor(t, "the watchdog refuses", func() bool { return must(c.client.AlertSettings(t.Context())).HeartbeatError != "" })
	run("alert", "test")
	if got := must(c.client.Receivers(t.Context())); len(got) != 4 {
		t.Fatalf("got the receivers %+v; want all but the wrong ones", got)
	}
	backup := filepath.Join(c.dir, "backup")
	c.must("backup", backup)
	run("receivers", "remove", "pager")
	for _, command := range []string{"receivers", "receivers settings", "alert", "status", "setup", "audit", "events", "incidents"} {
		run(strings.Fields(command)...)
	}
	for _, content := range readBundle(t, []byte(c.must("support-bundle", "-", "--cpu-profile", "0", "--timeout", "1m"))) {
		outputs = append(outputs, content)
	}
	p := newTab(t, browser(t, 1280, 900), c)
	p.open(c.base + "/receivers")
	p.click("edit-mail")
	outputs = append(outputs, eval[string](p, `document.body.innerHTML + [...document.querySelectorAll("input")].map((e) => e.value)`))
	c.manager.stop(t)
	outputs = append(outputs, c.manager.out.String())

	all := strings.Join(outputs, "\n")
	if at := strings.Index(all, marker); at >= 0 {
		t.Errorf("a secret has come out: %s", all[max(0, at-300):min(len(all), at+100)])
	}
	for _, want := range []string{"receiver.removed", "receiver.narrowed", "PUT /v1/receivers/{name}", "403 Forbidden", "needs the URL, the key or the password again"} {
		if !strings.Contains(all, want) {
			t.Errorf("no output has %q", want)
		}
	}

	data := filepath.Join(c.dir, "manager")
	if err := os.RemoveAll(filepath.Join(data, "state")); err != nil {
		t.Fatal(err)
	}
	restore := start(t, "restore", "binnacle-manager", "restore", "--data-dir", data, "--from", backup)
	testkit.Receive(t, restore.done)
	if code := restore.cmd.ProcessState.ExitCode(); code != 0 {
		t.Fatalf("restore: exit code %d\n%s", code, restore.out)
	}
	c.runManager()
	if got := must(c.client.Receivers(t.Context())); len(got) != 4 {
		t.Errorf("after a restore: got %+v; want the four receivers of the backup", got)
	}
}
