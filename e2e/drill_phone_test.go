//go:build drill

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
	"github.com/binnacle-project/binnacle/manager/sso/ssotest"
)

// watchdogPatience is what the manual tells a watchdog to wait.
const watchdogPatience = 2 * time.Minute

// A watchdog notes when it got its last heartbeat.
type watchdog struct {
	*httptest.Server
	last atomic.Pointer[time.Time]
}

func startWatchdog(t *testing.T) *watchdog {
	w := &watchdog{}
	w.Server = httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { w.last.Store(new(time.Now())) }))
	t.Cleanup(w.Close)
	return w
}

func (w *watchdog) awaitBeat(t *testing.T) {
	t.Helper()
	since := time.Now()
	testkit.WaitFor(testkit.Within(t, watchdogPatience), "a heartbeat", func() bool {
		last := w.last.Load()
		return last != nil && last.After(since)
	})
}

func (w *watchdog) awaitAlarm(t *testing.T) {
	t.Helper()
	since := time.Now()
	testkit.WaitFor(testkit.Within(t, 5*time.Minute), "the alarm", func() bool { return time.Since(*w.last.Load()) > watchdogPatience })
	t.Logf("the watchdog noticed after %v", time.Since(since).Round(time.Second))
}

// failingShop starts a node with clients, whose backend fails.
func failingShop(c *cluster) {
	s := newStage(c, scene{name: "shop"})
	b := s.backend()
	b.set(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	s.node(drillConfig(drillEndpoint("/orders", b.URL)))
	s.client("/orders", 10)
	s.open()
}

// TestDrillWatchdog takes away what an alert needs, and times a watchdog.
func TestDrillWatchdog(t *testing.T) {
	t.Run("the manager is killed", func(t *testing.T) {
		t.Parallel()
		w := startWatchdog(t)
		c := startManager(t, "--alert-heartbeat-url", w.URL)
		w.awaitBeat(t)
		c.manager.kill(t)
		w.awaitAlarm(t)
	})
	t.Run("its only receiver is blocked", func(t *testing.T) {
		t.Parallel()
		w := startWatchdog(t)
		var attempts atomic.Int64
		blocked := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			attempts.Add(1)
			panic(http.ErrAbortHandler)
		}))
		t.Cleanup(blocked.Close)
		c := startManager(t, "--alert-heartbeat-url", w.URL, "--alert-webhook", "slack="+blocked.URL)
		w.awaitBeat(t)
		failingShop(c)
		testkit.WaitFor(testkit.Within(t, 2*time.Minute), "the first message", func() bool { return attempts.Load() > 0 })
		w.awaitAlarm(t)
		t.Log(c.must("status"))
	})
	t.Run("the leader is killed", func(t *testing.T) {
		t.Parallel()
		w := startWatchdog(t)
		flags := []string{"--alert-heartbeat-url", w.URL, "--http-prefix", "/ops"}
		a := startManager(t, append(flags, "--name", "a")...)
		g := newManagerGroup(a)
		g.invite("b", a, flags...)
		g.invite("c", a, flags...)
		leader := g.await("any one", "a", "b", "c")
		checkLoginBelow(t, g.by[g.except(leader)[0]].base+"/ops", a.token("admin.token"))
		w.awaitBeat(t)
		before := *w.last.Load()
		time.Sleep(55 * time.Second) // The next heartbeat is almost due.
		g.by[leader].manager.kill(t)
		w.awaitBeat(t)
		gap := w.last.Load().Sub(before)
		t.Logf("the heartbeats were %v apart", gap.Round(time.Second))
		if gap > watchdogPatience {
			t.Error("the watchdog has raised a false alarm")
		}
	})
}

// checkLoginBelow logs in at a manager that forwards the form to its leader.
func checkLoginBelow(t *testing.T, root, token string) {
	t.Helper()
	browser := ssotest.Browser(t)
	resp := must(browser.PostForm(root+"/login", url.Values{"token": {token}, "next": {"/v1/sessions"}}))
	defer resp.Body.Close()
	if got := resp.Request.URL.String(); resp.StatusCode != http.StatusOK || got != root+"/v1/sessions" {
		t.Errorf("the login ended at %s with %s; want the sessions below the prefix", got, resp.Status)
	}
}

// startTwoProxies puts two nginx before a manager. The outer one buffers, and the inner one removes the prefix.
func startTwoProxies(t *testing.T, c *cluster, outer, prefix string) {
	const headers = `proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_set_header X-Forwarded-Proto $scheme;`
	dir, inner := t.TempDir(), testkit.FreeAddr(t)
	conf := fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off; client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
  server { listen %[1]s; location %[3]s/ { proxy_pass http://%[2]s; %[5]s } location / { return 404; } }
  server { listen %[2]s; location %[3]s/ { proxy_pass %[4]s/; %[5]s } }
}`, outer, inner, prefix, c.base, headers)
	startCommand(t, "nginx", needCommand(t, "nginx"), "-p", dir, "-e", "stderr", "-c", textFile(t, conf))
	testkit.WaitFor(t, "nginx answers", func() error { return once(defaultClient, "http://"+outer+prefix+"/readyz") })
}

// picture saves a screenshot, if BINNACLE_PICTURES names a folder.
func (p *tab) picture(name string) {
	p.t.Helper()
	if dir := os.Getenv("BINNACLE_PICTURES"); dir != "" {
		image := must(chromedp.Run(p.ctx, chromedp.CaptureScreenshot()))
		if err := os.WriteFile(filepath.Join(dir, name+".png"), image, 0o600); err != nil {
			p.t.Fatal(err)
		}
	}
}

// TestDrillPhone follows the link of a message on a phone, behind two proxies with a prefix.
func TestDrillPhone(t *testing.T) {
	var link atomic.Pointer[string]
	mux := http.NewServeMux()
	mux.HandleFunc("/bot1:a/sendMessage", func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Text string }
		_ = json.NewDecoder(r.Body).Decode(&body) // An empty text has no link.
		t.Logf("the chat got %q", body.Text)
		if found := regexp.MustCompile(`http\S+/incidents/\S+`).FindString(body.Text); found != "" {
			link.Store(&found)
		}
	})
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><link rel="icon" href="data:,"><a id="message" href="%s">Open</a>`, *link.Load())
	})
	chat := httptest.NewServer(mux)
	t.Cleanup(chat.Close)

	const prefix = "/ops/binnacle"
	outer := testkit.FreeAddr(t)
	root := "http://" + outer + prefix
	c := startManager(t, "--http-prefix", prefix, "--alert-page-url", "http://"+outer, "--remember-login", "30d",
		"--alert-webhook", "telegram="+chat.URL+"/bot1:a/sendMessage?chat_id=1")
	startTwoProxies(t, c, outer, prefix)
	failingShop(c)
	testkit.WaitFor(testkit.Within(t, 2*time.Minute), "a message with a link", func() bool { return link.Load() != nil })

	p := &tab{t: t, ctx: chromium.Start(t)}
	if err := chromedp.Do(p.ctx, chromedp.EmulateViewport(390, 844)); err != nil {
		t.Fatal(err)
	}
	followLink := func() {
		p.open(strings.Replace(chat.URL, "127.0.0.1", "localhost", 1)) // This is another site.
		p.clickOn("#message")
	}
	followLink()
	p.wait("the login page is there", `location.search.includes('resume') && document.readyState === 'complete'`)
	p.clickOn(`[name="remember"]`)
	p.accessible("the login page")
	p.picture("login")
	p.clickOn("#token")
	p.do(chromedp.KeyEvent(c.token("admin.token") + "\r"))
	p.wait("the incident is live", settled)
	p.picture("incident")
	p.click("acknowledge")
	p.wait("the incident is acknowledged", shows("acknowledged", "admin"))
	p.picture("acknowledged")
	t.Log(c.must("login", "list"))

	began := time.Now()
	followLink()
	p.wait("a logged-in browser gets the incident", shows("acknowledged", "admin"))
	t.Logf("the link opened its view after %v", time.Since(began).Round(100*time.Millisecond))

	p.clickOn(".brand")
	p.wait("the overview lists the heartbeat", shows("setup-list", "--alert-heartbeat-url-file")+" && "+settled)
	p.click("open-setup")
	p.clickOn(testid("setup-heartbeat") + " summary")
	p.accessible("the overview")
	p.picture("setup")
	p.click("dismiss-heartbeat")
	p.confirm("setup restore heartbeat")
	p.wait("the step is gone", `document.querySelector('[data-testid="setup-heartbeat"]') === null`)

	for _, view := range []string{"/", "/traffic", "/nodes", "/incidents", "/requests", "/config/shop/edit", "/audit"} {
		p.open(root + view)
		p.wait(view+" is live", settled)
		outside := eval[[]string](p, fmt.Sprintf(`[
			...[...document.querySelectorAll('[href], [src], [action]')].map(e => e.href || e.src || e.action),
			...performance.getEntriesByType('resource').map(e => e.name),
		].filter(url => !url.startsWith(%q))`, root+"/"))
		if len(outside) > 0 {
			t.Errorf("%s leads outside the prefix: %q", view, outside)
		}
	}
	p.clickOn(testid("log-out"))
	p.wait("the login page is below the prefix", fmt.Sprintf("location.href === %q", root+"/login"))
}
