package manager

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/manager/sso/ssotest"
)

// startSSO runs a manager beside a real provider: alice is in platform, bob in shop.
func startSSO(t *testing.T) (*Manager, *ssotest.Server) {
	t.Helper()
	provider := ssotest.Start(t, map[string][]string{"alice": {"platform"}, "bob": {"shop"}, "carol": nil})
	m := startTest(t, func(o *Options) {
		o.AnonymousRole = "nobody"
		o.SSO = sso.Options{
			Issuer: provider.URL, ClientID: ssotest.ClientID, ClientSecretFile: ssotest.SecretFile(t),
			Scopes: []string{"profile", "email", "offline_access"}, Rules: []string{"groups=platform:admin", "groups=shop:operator@edge"},
		}
	})
	provider.Allow("http://" + m.HTTPAddr() + sso.CallbackPath)
	return m, provider
}

// me returns who a browser is to the manager, and the status.
func me(t *testing.T, m *Manager, browser *http.Client) (string, int) {
	t.Helper()
	resp, err := browser.Get("http://" + m.HTTPAddr() + "/v1/me")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b), resp.StatusCode
}

func TestSingleSignOnInTheBrowser(t *testing.T) {
	parallel(t)
	m, provider := startSSO(t)
	page := "http://" + m.HTTPAddr() + "/login/sso?next=/nodes"
	alice, bob, carol := ssotest.Browser(t), ssotest.Browser(t), ssotest.Browser(t)

	end := provider.Login(t, alice, page, "alice")
	if b, _ := io.ReadAll(end.Body); !strings.Contains(string(b), `url=/nodes"`) {
		t.Errorf("after the login: %s %s; want the way to /nodes", end.Request.URL, b)
	}
	if who, _ := me(t, m, alice); !strings.Contains(who, "alice@example.com") || !strings.Contains(who, `"admin"`) {
		t.Errorf("alice is %s; want an admin", who)
	}
	provider.Login(t, bob, page, "bob")
	if who, _ := me(t, m, bob); !strings.Contains(who, `"viewer"`) || !strings.Contains(who, "edge") {
		t.Errorf("bob is %s; want a viewer who operates edge", who)
	}
	if end := provider.Login(t, carol, page, "carol"); end.Request.URL.Query().Get("error") != "sso-role" {
		t.Errorf("carol, who has no role, ended at %s", end.Request.URL)
	}
	if _, status := me(t, m, carol); status != http.StatusUnauthorized {
		t.Errorf("carol: status %d; want 401", status)
	}

	// Out of the browser, out of the manager.
	resp, err := alice.PostForm("http://"+m.HTTPAddr()+"/logout", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if _, status := me(t, m, alice); status != http.StatusUnauthorized {
		t.Errorf("alice after her logout: status %d; want 401", status)
	}
	for id, p := range m.access.People() {
		if p.Subject == "alice" {
			t.Errorf("alice's token %s outlives her logout", id)
		}
	}
}

func TestCommandLineLogsInByDeviceAndBrowser(t *testing.T) {
	parallel(t)
	m, provider := startSSO(t)
	c, err := api.NewClient("http://"+m.HTTPAddr(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	const verifier = "a secret of the command line"
	sum := sha256.Sum256([]byte(verifier))
	challenge := base64.RawURLEncoding.EncodeToString(sum[:])
	collected := func(code string) {
		t.Helper()
		if _, err := c.CollectLogin(t.Context(), api.CollectLogin{Code: code, Verifier: "somebody else's"}); !errors.As(err, new(*api.Problem)) {
			t.Errorf("with another secret: %v; want a refusal", err)
		}
		got, err := c.CollectLogin(t.Context(), api.CollectLogin{Code: code, Verifier: verifier})
		if err != nil || got.Role != "admin" {
			t.Fatalf("got %+v, %v; want alice's token", got.Token, err)
		}
		if status := get(t, m, "/v1/tokens", got.Secret, nil); status != http.StatusOK {
			t.Errorf("with that token: status %d; want 200", status)
		}
		if _, err := c.CollectLogin(t.Context(), api.CollectLogin{Code: code, Verifier: verifier}); !errors.As(err, new(*api.Problem)) {
			t.Errorf("a second time: %v; want a refusal", err)
		}
	}

	d, err := c.BeginDeviceLogin(t.Context(), api.BeginLogin{Challenge: challenge})
	if err != nil {
		t.Fatal(err)
	}
	provider.Confirm(t, d.UserCode, "alice")
	collected(d.Code)

	browser := ssotest.Browser(t)
	browser.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if r.URL.Port() == "1" { // where the command line would wait
			return http.ErrUseLastResponse
		}
		return nil
	}
	end := provider.Login(t, browser, "http://"+m.HTTPAddr()+"/login/sso?"+url.Values{"port": {"1"}, "challenge": {challenge}}.Encode(), "alice")
	back, err := end.Location()
	if err != nil {
		t.Fatal(err)
	}
	collected(back.Query().Get("code"))
}

// TestTokensWorkWithoutTheProvider: what machines and the last admin need does not
// depend on it.
func TestTokensWorkWithoutTheProvider(t *testing.T) {
	parallel(t)
	m, provider := startSSO(t)
	provider.Close()
	b, err := os.ReadFile(filepath.Join(m.opts.DataDir, "tokens", "admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	if status := get(t, m, "/v1/tokens", strings.TrimSpace(string(b)), nil); status != http.StatusOK {
		t.Errorf("admin.token: status %d; want 200", status)
	}
	resp, err := ssotest.Browser(t).Get("http://" + m.HTTPAddr() + "/login/sso")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.Request.URL.RequestURI() != "/login?error=sso-away" {
		t.Errorf("a login ended at %s; want the login page, which takes tokens", resp.Request.URL)
	}
}
