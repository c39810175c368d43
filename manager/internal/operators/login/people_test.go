package login

import (
	"errors"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/manager/sso/ssotest"
)

// TestLoginsEndWithTheProvidersSession: a role that the provider took away is gone
// at the next look, and so is a login whose session ended there.
func TestLoginsEndWithTheProvidersSession(t *testing.T) {
	const redirect = "http://manager.example" + sso.CallbackPath
	server := ssotest.Start(t, map[string][]string{"alice": {"platform"}})
	server.Allow(redirect)
	provider, err := sso.New(sso.Options{
		Issuer: server.URL, ClientID: ssotest.ClientID, Scopes: []string{"email", "offline_access"},
		ClientSecretFile: ssotest.SecretFile(t), Rules: []string{"groups=platform:admin", "email=*:viewer"},
	})
	if err != nil {
		t.Fatal(err)
	}
	store := statetest.Memory(t)
	acc, err := access.Open(t.Context(), access.Options{Store: store, TokensDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	p := &people{provider: provider, access: acc, log: testkit.Log(t), unsaved: map[string]sso.Person{}}

	address, attempt, err := provider.Begin(redirect)
	if err != nil {
		t.Fatal(err)
	}
	browser := ssotest.Browser(t)
	browser.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if r.URL.Host == "manager.example" {
			return http.ErrUseLastResponse
		}
		return nil
	}
	back, err := server.Login(t, browser, address, "alice").Location()
	if err != nil {
		t.Fatal(err)
	}
	who, err := provider.Finish(t.Context(), attempt, redirect, url.Values(back.Query()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.admit(t.Context(), who, access.SessionLife); err != nil {
		t.Fatal(err)
	}
	p.check(t.Context(), time.Now().Add(access.SessionLife+time.Second))
	if len(acc.People()) > 0 {
		t.Fatal("a browser's login is still renewed after its session expired")
	}
	token, err := p.admit(t.Context(), who, 0)
	if err != nil {
		t.Fatal(err)
	}
	role := func() access.Role {
		t.Helper()
		got, err := acc.TokenOf("Bearer " + token.Secret)
		if err != nil && !errors.Is(err, access.ErrBadToken) {
			t.Fatal(err)
		}
		return got.Role
	}
	if role() != access.Admin {
		t.Fatalf("alice has the role %v; want admin", role())
	}
	server.SetGroups("alice")
	now := time.Now()
	p.check(t.Context(), now)
	if role() != access.Admin {
		t.Error("the provider was asked again at once")
	}
	p.check(t.Context(), now.Add(askProviderEvery+time.Second))
	if role() != access.Viewer {
		t.Errorf("after alice left her group she has the role %v; want viewer", role())
	}
	server.EndSession(t, "alice")
	p.check(t.Context(), now.Add(2*askProviderEvery+2*time.Second))
	if role() != access.Nobody {
		t.Errorf("after the provider's session ended alice has the role %v; want none", role())
	}
}
