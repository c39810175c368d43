package notify

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/mailserver"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/pagerduty"
)

// chats are webhooks without sockets, which tell their messages apart by the path.
type chats struct {
	mu    sync.Mutex
	hooks map[string]*hook
}

func (c *chats) at(path string) *hook {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hooks[path] == nil {
		c.hooks[path] = new(hook)
	}
	return c.hooks[path]
}

func (c *chats) RoundTrip(r *http.Request) (*http.Response, error) {
	return c.at(r.URL.Path).RoundTrip(r)
}

func storedHook(id string, severity api.Severity) Stored {
	s := api.ReceiverSettings{Name: "team-" + id[:1], Format: formatJSON, URL: "http://hook.invalid/" + id, Severity: severity}
	return Stored{ID: id, Settings: s, Added: time.Now()}
}

func set(t *testing.T, n *feed, all ...Stored) {
	t.Helper()
	if err := n.SetStored(all); err != nil {
		t.Fatal(err)
	}
	testkit.Step(time.Minute)
}

func TestAChangeLosesAndRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &chats{hooks: map[string]*hook{}}
		want := func(path string, want ...string) {
			t.Helper()
			if got := c.at(path).got; !slices.Equal(got, want) {
				t.Fatalf("%s got %q; want %q", path, got, want)
			}
		}
		// The flag filters its own format, and no stored receiver of that format.
		flags := Settings{Webhooks: []string{"http://hook.invalid/flag"}, Groups: []string{"json=other"}}
		n, _ := start(t, Options{Settings: flags, Dir: t.TempDir(), Transport: c})
		alerts := down("gw-1")
		alerts[0].Labels["severity"] = "warning"
		n.Update(alerts)

		a, b := storedHook("a1", ""), storedHook("b1", api.Critical)
		set(t, n, a, b)
		want("/a1", "firing gw-1")
		want("/b1")

		a.Settings.Severity, b.Settings.Severity = api.Critical, ""
		set(t, n, a, b)
		want("/a1", "firing gw-1")
		want("/b1", "firing gw-1")

		set(t, n, a, storedHook("b2", "")) // It has the name of b1.
		n.Update([]api.Alert{})
		testkit.Step(time.Minute)
		want("/a1", "firing gw-1", "resolved gw-1")
		want("/b1", "firing gw-1")
		want("/b2", "firing gw-1", "resolved gw-1")
		want("/flag")
		if got := n.Receivers(); len(got) != 3 || got[0].Name != "json-1" || got[0].Flag != "--alert-webhook" || got[2].Flag != "" {
			t.Errorf("got the receivers %+v; want that of the flag, and two stored ones", got)
		}
	})
}

// setAll gives all managers some stored receivers.
func (g *trio) setAll(all ...Stored) {
	for _, n := range g.managers {
		if err := n.SetStored(all); err != nil {
			g.t.Fatal(err)
		}
	}
}

func TestARemovedPagerDutyGetsOnlyItsEnds(t *testing.T) {
	// The receiver of the flag gets nothing, so all events are those of the stored one.
	withTrio(t, Settings{Groups: []string{"pagerduty=other"}}, func(g *trio) {
		settings := api.ReceiverSettings{Name: "on-call", Format: formatPagerDuty, Key: pagerduty.Key, Server: hookURL}
		pager := Stored{ID: "p", Settings: settings, Added: time.Now()}
		g.fire(warning)
		g.setAll(pager)
		g.want(time.Minute, "trigger warning")

		pager.Removed = time.Now()
		g.setAll(pager)
		g.leader.Store(1)
		g.fire(critical, down("gw-1")[0])
		g.want(2 * time.Hour)
		if n := g.managers[1]; !n.IsOwedAnEnd("p") || len(n.Receivers()) != 1 {
			t.Fatalf("got the receivers %+v; want only that of the flag, and an end owed to the other", n.Receivers())
		}
		g.change(ends)
		g.fire()
		g.want(time.Minute, "resolve critical")
		if g.managers[1].IsOwedAnEnd("p") {
			t.Error("it is still owed an end")
		}
	})
}

func TestANewReceiverIsNotWokenForWhatHasEnded(t *testing.T) {
	withTrio(t, Settings{Groups: []string{"pagerduty=other"}}, func(g *trio) {
		g.fire(critical)
		g.change(ends)
		g.want(time.Minute)
		settings := api.ReceiverSettings{Name: "on-call", Format: formatPagerDuty, Key: pagerduty.Key, Server: hookURL}
		g.setAll(Stored{ID: "p", Settings: settings, Added: time.Now()})
		g.want(time.Minute)
		g.change(func(in *api.Incident) { in.Until = time.Time{} })
		g.want(time.Minute, "trigger critical")
	})
}

func TestAStrangersResponseIsNotShown(t *testing.T) {
	const inner = "inner-document"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/redirect":
			http.Redirect(w, r, "/ok", http.StatusTemporaryRedirect)
		case "/greeting":
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			_, _ = conn.Write([]byte(inner + "\r\n"))
		case "/ok":
		default:
			http.Error(w, inner, http.StatusForbidden)
		}
	}))
	defer server.Close()
	mailbox := mailserver.Start(t, schemeSTARTTLS)
	t.Setenv("SSL_CERT_FILE", mailbox.CAFile)
	mail := func(server, password string) api.ReceiverSettings {
		return api.ReceiverSettings{Format: formatEmail, To: "ops@example.com", Server: server, User: mailserver.User, Password: password}
	}
	n, _ := start(t, Options{Dir: t.TempDir()})
	for want, s := range map[string]api.ReceiverSettings{
		"":                                  {Format: formatSlack, URL: server.URL + "/ok"},
		"the response was 403 Forbidden":    {Format: formatSlack, URL: server.URL + "/other"},
		"the response is not valid HTTP":    {Format: formatNtfy, URL: server.URL + "/greeting"},
		"the response was 307":              {Format: formatJSON, URL: server.URL + "/redirect"},
		"responded with the code 535; the ": mail(mailbox.URL, "wrong"),
	} {
		got, err := n.TestSettings(t.Context(), "ann", s)
		if err != nil || !strings.Contains(got.Error, want) || (want == "") != (got.Error == "") || strings.Contains(got.Error, inner) {
			t.Errorf("got %q, %v; want %q, and no words of the server", got.Error, err, want)
		}
	}
	if got, err := n.TestSettings(t.Context(), "ann", mail(mailbox.URL, mailserver.Password)); err != nil || got.Error != "" {
		t.Errorf("the right password: got %q, %v; want a delivery", got.Error, err)
	}
}

func TestCheck(t *testing.T) {
	mail := func(change func(*api.ReceiverSettings)) api.ReceiverSettings {
		s := api.ReceiverSettings{To: "ops@example.com", Server: "smtp://mail.example.com", User: "a@example.com", Password: "s3cret"}
		change(&s)
		return s
	}
	for _, c := range []struct {
		settings api.ReceiverSettings
		want     string
	}{
		{api.ReceiverSettings{URL: "\ufeff https://hooks.slack.com/services/s3cret\n", Weekly: "mon 09:00 UTC"}, ""},
		{api.ReceiverSettings{URL: "https://example.com/s3cret"}, "format: "},
		{api.ReceiverSettings{Format: "slack", URL: "/etc/s3cret.url"}, "url: "},
		{api.ReceiverSettings{Format: "slack", URL: "file:///s3cret"}, "url: "},
		{api.ReceiverSettings{Format: "json", URL: "http://[fe80::1]/s3cret"}, "url: link-local"},
		{api.ReceiverSettings{Format: "json", URL: "http://10.0.0.1/s3cret", Weekly: "mon 09:00 UTC"}, "weekly: "},
		{api.ReceiverSettings{Key: "s3cret"}, "key: "},
		{api.ReceiverSettings{Key: pagerduty.Key, Server: "https://a:s3cret@example.com"}, "server: "},
		{api.ReceiverSettings{Key: pagerduty.Key, Severity: "high"}, "severity: "},
		{api.ReceiverSettings{Key: pagerduty.Key, Services: []string{"!"}}, "services: "},
		{mail(func(*api.ReceiverSettings) {}), ""},
		{mail(func(s *api.ReceiverSettings) { s.Server = "smtp://a:s3cret@mail.example.com" }), "server: "},
		{mail(func(s *api.ReceiverSettings) { s.Server = "smtp+insecure://mail.example.com" }), "server: a password"},
		{mail(func(s *api.ReceiverSettings) { s.To = "a@example.com, b@example.com" }), "to: "},
		{mail(func(s *api.ReceiverSettings) { s.Password = "" }), "password: "},
	} {
		got := errorText(Check(Tidy(c.settings)))
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "s3cret") {
			t.Errorf("Check(%+v): got %q; want %q, and no secret", c.settings, got, c.want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	f.Add("", "https://api.telegram.org/bot1/sendMessage?chat_id=1", "", "", "mon 9:00 UTC")
	f.Add("email", "", "smtps://[::1]:1", "Ann <a@example.com>", "")
	f.Fuzz(func(t *testing.T, format, url, server, to, weekly string) {
		s := Tidy(api.ReceiverSettings{Format: format, URL: url, Server: server, To: to, From: to, Weekly: weekly})
		if Check(s) == nil && (!SameServer(s, s) || !strings.HasPrefix(Destination(s), s.Format)) {
			t.Errorf("%+v is valid, but has no destination", s)
		}
	})
}

func TestOneValueFiltersSeveralReceivers(t *testing.T) {
	s := Settings{
		Webhooks:     []string{"slack=" + hookURL, "teams=" + hookURL, "ntfy=" + hookURL + "?priority=low"},
		Environments: []string{"slack=staging,test, teams-1=production,"},
		Weekly:       []string{"slack=mon 09:00 UTC,teams=tue 10:00 UTC", "slack-1=fri 09:00 UTC"},
	}
	n, _ := start(t, Options{Settings: Settings{Webhooks: s.Webhooks, Environments: s.Environments}, Dir: t.TempDir()})
	if got := n.Receivers(); got[0].Environments != "staging,test" || got[1].Environments != "production" {
		t.Errorf("got %+v; want each with its own environments", got)
	}
	request, err := n.receivers[2].request(t.Context(), n.receivers[2].message([]notice{{entry{Alert: critical}, stepStart}}))
	if err != nil || request.Header.Get("X-Priority") != "" || request.URL.Query().Get("priority") != "low" {
		t.Errorf("got %v, %v; want only the priority of the URL", request, err)
	}
	targets, _ := s.targets()
	chosen, err := s.choices(targets)
	if err != nil || chosen[0].weekly.day != time.Friday || len(chosen[0].hints) != 1 || chosen[1].weekly.day != time.Tuesday || chosen[1].hints != nil {
		t.Errorf("got %+v, %v; want Friday with a hint, and Tuesday without", chosen, err)
	}
}

func TestAFlagThatRepeatsAStoredReceiverDrawsAHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flags := Settings{Webhooks: []string{"http://hook.invalid/a1"}}
		n, _ := start(t, Options{Settings: flags, Dir: t.TempDir(), Transport: &chats{hooks: map[string]*hook{}}})
		set(t, n, storedHook("a1", ""), storedHook("b1", ""))
		for _, r := range n.Receivers() {
			if got, want := strings.Contains(r.Hint, "sends there too"), r.Name == "team-a"; got != want {
				t.Errorf("%s has the hint %q; want one only for the stored twin", r.Name, r.Hint)
			}
		}
	})
}
