package manager

import (
	"bufio"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/manager/sso/ssotest"
)

// visitor keeps cookies, and follows no redirect.
type visitor struct {
	t      *testing.T
	origin string
	client *http.Client
}

// visit is the response to a visitor.
type visit struct {
	status         int
	location, body string
	cookies        []*http.Cookie
}

func newVisitor(t *testing.T, m *Manager) visitor {
	client := ssotest.Browser(t)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return visitor{t, "http://" + m.HTTPAddr(), client}
}

func (v visitor) read(resp *http.Response, err error) visit {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		v.t.Fatal(err)
	}
	return visit{resp.StatusCode, resp.Header.Get("Location"), string(body), resp.Cookies()}
}

// open navigates to a path. site is the browser's Sec-Fetch-Site.
func (v visitor) open(path, site string) visit {
	v.t.Helper()
	req, err := http.NewRequestWithContext(v.t.Context(), http.MethodGet, v.origin+path, nil)
	if err != nil {
		v.t.Fatal(err)
	}
	req.Header.Set("Accept", "text/html")
	req.Header.Set("Sec-Fetch-Site", site)
	if site != "same-origin" { // The cookie is SameSite=Strict.
		return v.read(http.DefaultTransport.RoundTrip(req))
	}
	return v.read(v.client.Do(req))
}

func (v visitor) post(path string, form url.Values) visit {
	v.t.Helper()
	return v.read(v.client.PostForm(v.origin+path, form))
}

var reloadPattern = regexp.MustCompile(`http-equiv="refresh" content="0;url=([^"]+)"`)

// reload returns the path that a page loads at once, or "".
func (v visit) reload() string {
	if found := reloadPattern.FindStringSubmatch(v.body); found != nil {
		return html.UnescapeString(found[1])
	}
	return ""
}

func adminSecret(t *testing.T, m *Manager) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(m.opts.DataDir, "tokens", "admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(b))
}

func TestBelowAPrefix(t *testing.T) {
	parallel(t)
	provider := ssotest.Start(t, map[string][]string{"alice": {"platform"}})
	m := startTest(t, func(o *Options) {
		o.AnonymousRole, o.HTTPPrefix, o.RememberLogin = "nobody", "/ops/binnacle/", access.MaxRemember
		o.Alerts.PageURL = "https://page.invalid"
		o.SSO = sso.Options{
			Issuer: provider.URL, ClientID: ssotest.ClientID, ClientSecretFile: ssotest.SecretFile(t),
			Scopes: []string{"email", "offline_access"}, Rules: []string{"groups=platform:admin"},
		}
	})
	const prefix = "/ops/binnacle"
	logIn := func(v visitor, next string) visit {
		return v.post(prefix+"/login", url.Values{"token": {adminSecret(t, m)}, "next": {next}, "remember": {"on"}})
	}

	t.Run("a login stays below it", func(t *testing.T) {
		v := newVisitor(t, m)
		for next, want := range map[string]string{
			"/nodes?w=1h": "/nodes?w=1h", prefix + "/nodes": "/nodes", "/../other": "/other", "/%2e%2e/%2e%2e/other": "/", "//other.example": "/", "": "/",
		} {
			if got := logIn(v, next).location; got != prefix+want {
				t.Errorf("next=%s leads to %s; want %s", next, got, prefix+want)
			}
		}
		cookie := logIn(v, "").cookies[0]
		life := time.Duration(cookie.MaxAge) * time.Second
		if cookie.Path != prefix || cookie.SameSite != http.SameSiteStrictMode || life < access.MaxRemember-time.Hour {
			t.Errorf("got the cookie %v; want a strict one below the prefix, for 30 days", cookie)
		}
		if got := v.post(prefix+"/logout", nil); got.location != prefix+"/login" || v.open(prefix+"/v1/me", "same-origin").status != http.StatusUnauthorized {
			t.Errorf("the logout leads to %s, or has not ended the session", got.location)
		}
	})

	t.Run("each page names only paths below it", func(t *testing.T) {
		v := newVisitor(t, m)
		logIn(v, "")
		for _, page := range []string{"", "/incidents/7", "/login", "/unknown"} {
			paths := regexp.MustCompile(`(?:href|src|action|content)="(/[^"]*)"`).FindAllStringSubmatch(v.open(prefix+page, "same-origin").body, -1)
			if len(paths) < 2 {
				t.Errorf("%s names only %q", page, paths)
			}
			for _, found := range paths {
				path := html.UnescapeString(found[1])
				if !strings.HasPrefix(path, prefix+"/") || !strings.Contains(path, "/sso") && v.open(path, "same-origin").status != http.StatusOK {
					t.Errorf("%s names %s, which is not served below the prefix", page, path)
				}
			}
		}
		if got := m.linkedPageURL(); got != "https://page.invalid"+prefix {
			t.Errorf("messages link to %s", got)
		}
	})

	t.Run("the API answers with and without it", func(t *testing.T) {
		for _, path := range []string{prefix + "/v1/overview", "/v1/overview", "/readyz"} {
			if got := get(t, m, path, adminSecret(t, m), nil); got != http.StatusOK {
				t.Errorf("GET %s: status %d; want 200", path, got)
			}
		}
		v := newVisitor(t, m)
		logIn(v, "")
		resp, err := v.client.Get(v.origin + prefix + "/v1/activity/stream")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if line, err := bufio.NewReader(resp.Body).ReadString('\n'); !strings.HasPrefix(line, "event:") {
			t.Errorf("the stream begins with %q, %v; want an event", line, err)
		}
	})

	t.Run("single sign-on returns below it", func(t *testing.T) {
		root := "http://" + m.HTTPAddr() + prefix
		provider.Allow(root + sso.CallbackPath)
		v := visitor{t, root, ssotest.Browser(t)}
		end := v.read(provider.Login(t, v.client, root+"/login/sso?next=/nodes&remember=1", "alice"), nil)
		if end.reload() != prefix+"/nodes" || !strings.Contains(v.open("/v1/me", "same-origin").body, "alice") {
			t.Fatalf("after the login: got %+v; want alice on the way to the nodes", end)
		}
		for _, s := range m.access.Sessions() {
			person, isAlice := m.access.People()[s.Token]
			if isAlice && (time.Until(s.Expires) < access.MaxRemember-time.Hour || time.Until(person.Until) > 5*time.Minute) {
				t.Errorf("alice stays until %v, and is checked at %v; want 30 days and five minutes", s.Expires, person.Until)
			}
		}
	})
}

func TestLinkFromAnotherSite(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.AnonymousRole = "nobody" })
	const view = "/incidents/7?w=1h"
	v := newVisitor(t, m)
	follow := func(site string) visit {
		t.Helper()
		return v.open(v.open(v.open(view, site).location, site).reload(), "same-origin")
	}
	if got := follow("cross-site"); got.reload() != "" || !strings.Contains(got.body, `value="`+view) || strings.Contains(got.body, "remember") {
		t.Errorf("logged out: got %+v; want the form, without a choice to stay", got)
	}
	cookie := v.post("/login", url.Values{"token": {adminSecret(t, m)}, "remember": {"on"}}).cookies[0]
	if cookie.Path != "/" || time.Duration(cookie.MaxAge)*time.Second > access.SessionLife {
		t.Errorf("got the cookie %v; want one for the whole host and 12 hours", cookie)
	}
	for _, site := range []string{"cross-site", ""} {
		if got := follow(site); got.location != view {
			t.Errorf("logged in, with the site %q: got %+v; want the way to the view", site, got)
		}
	}
	if got := v.open("/login?next=/tokens", "same-origin"); got.status != http.StatusOK || got.reload() != "" {
		t.Errorf("a person who wants another login got %+v; want the form", got)
	}
	for _, next := range []string{"/v1/audit/export", "//other.example", "/incidents/%2e%2e"} {
		path := "/login?next=" + url.QueryEscape(next)
		if v.open(path, "cross-site").reload() != "" || v.open(path+"&resume=1", "same-origin").location != "" {
			t.Errorf("another site can send a logged-in browser to %s", next)
		}
	}
}

func TestPrefixOfARouteIsRefused(t *testing.T) {
	parallel(t)
	o := DefaultOptions()
	o.DataDir, o.GossipAddr, o.HTTPPrefix = t.TempDir(), GossipOff, "/alerts"
	o.HTTPAddr, o.NodeAddr, o.OTLPGRPCAddr, o.OTLPHTTPAddr = "127.0.0.1:0", "127.0.0.1:0", "", ""
	if _, err := Open(t.Context(), o); err == nil || !strings.Contains(err.Error(), "--http-prefix") {
		t.Errorf("got %v; want an error that names the flag", err)
	}
}
