package sso

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"
)

// script says how a scripted provider responds. Claims are JSON members, each after a comma.
type script struct {
	id, info                string
	noID, formAuth          bool
	tokenStatus, infoStatus int
}

// scripted returns a Provider whose server does what the real ones in our tests cannot be
// made to do, and a function that replaces the script.
func scripted(t *testing.T, s script, rules ...string) (*Provider, func(script)) {
	var mu sync.Mutex
	issued := 0
	key, b64 := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), base64.RawURLEncoding.EncodeToString
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		w.Header().Set("Content-Type", "application/json")
		_, secret, _ := r.BasicAuth()
		if s.formAuth {
			secret = r.FormValue("client_secret")
		}
		switch path := r.URL.Path; {
		case path == "/keys":
			fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, b64(key[ed25519.SeedSize:]))
		case path == "/info":
			w.WriteHeader(max(s.infoStatus, http.StatusOK))
			fmt.Fprintf(w, `{"sub":"s"%s}`, s.info)
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"issuer":"%[1]s","jwks_uri":"%[1]s/keys","token_endpoint":"%[1]s/token","userinfo_endpoint":"%[1]s/info",
				"device_authorization_endpoint":"%[1]s/device","id_token_signing_alg_values_supported":["EdDSA"]}`, "http://"+r.Host)
		case secret != "secret":
			w.WriteHeader(http.StatusUnauthorized)
		case s.tokenStatus != 0:
			w.WriteHeader(s.tokenStatus)
		default:
			id := b64([]byte(`{"alg":"EdDSA"}`)) + "." + b64(fmt.Appendf(nil, `{"iss":"http://%s","aud":"c","sub":"s","exp":%d%s}`, r.Host, time.Now().Unix()+3600, s.id))
			id += "." + b64(ed25519.Sign(key, []byte(id)))
			if s.noID {
				id = ""
			}
			issued++
			fmt.Fprintf(w, `{"access_token":"a","refresh_token":"refresh-%d","id_token":%q}`, issued, id)
		}
	}))
	t.Cleanup(server.Close)
	p, err := New(Options{Issuer: server.URL, ClientID: "c", Rules: rules})
	if err != nil {
		t.Fatal(err)
	}
	p.secret, p.client.Transport = "secret", clientAuth{"c", "secret"}
	return p, func(next script) { mu.Lock(); defer mu.Unlock(); s = next }
}

func finish(t *testing.T, p *Provider) (Person, error) {
	return p.Finish(t.Context(), Attempt{State: "s"}, "", url.Values{"state": {"s"}})
}

const (
	address     = `,"email":"root@work.example"`
	verified    = `,"email_verified":true`
	notVerified = `,"email_verified":false`
	inGroup     = `,"groups":["ops"]`
)

func TestClaimsOfALogin(t *testing.T) {
	p, set := scripted(t, script{}, "email=root@work.example:admin", "upn=*@work.example:traces:read", "groups=ops:operator")
	for _, c := range []struct {
		script script
		name   string
		err    error
	}{
		{script{id: address}, "root@work.example", nil},
		{script{info: `,"email":"Root@WORK.example","email_verified":"true"`}, "Root@WORK.example", nil},
		{script{id: `,"email":"root@wor\u212a.example"`}, "", ErrNoRole}, // the Kelvin sign
		{script{id: `,"upn":"a@Work.example"`}, "sso:s", nil},
		{script{id: `,"upn":["a@network.example","a@b@work.example","work.example"]`}, "", ErrNoRole},
		{script{id: address + notVerified}, "", ErrUnverified},
		{script{id: address + `,"email_verified":"false","upn":"root@work.example"`}, "", ErrUnverified},
		{script{id: address + verified, info: notVerified}, "", ErrUnverified},
		{script{id: notVerified, info: address + verified}, "", ErrUnverified},
		{script{id: address + notVerified + inGroup + `,"preferred_username":"admin"`}, "sso:admin", nil},
		{script{id: inGroup + `,"email":"admin"`}, "sso:s", nil},
		{script{id: `,"_claim_names":{"groups":"src1"},"_claim_sources":{"src1":{}}`}, "", ErrTooManyGroups},
		{script{id: address, infoStatus: 401}, "root@work.example", nil},
		{script{id: address, infoStatus: 429}, "", ErrUnavailable},
		{script{id: inGroup, infoStatus: 503}, "sso:s", nil},
		{script{id: inGroup, info: `,"sub":"other"`}, "", errOtherSubject},
		{script{id: inGroup, formAuth: true}, "sso:s", nil},
	} {
		set(c.script)
		if who, err := finish(t, p); !errors.Is(err, c.err) || err == nil && who.Name != c.name {
			t.Errorf("%+v: got %q, %v; want %q, %v", c.script, who.Name, err, c.name, c.err)
		}
	}
}

func TestRenewals(t *testing.T) {
	p, set := scripted(t, script{}, "groups=ops:admin", "email=*:viewer")
	for name, c := range map[string]struct {
		login, renewal script
		idExpired      bool
		err            error
	}{
		"rate limit":              {script{id: inGroup}, script{tokenStatus: 429}, false, ErrUnavailable},
		"timeout":                 {script{id: inGroup}, script{tokenStatus: 408, formAuth: true}, false, ErrUnavailable},
		"page of a proxy":         {script{id: inGroup}, script{tokenStatus: 404}, false, ErrUnavailable},
		"user info is denied":     {script{id: address + inGroup, info: notVerified}, script{id: address, infoStatus: 401}, false, ErrNoRole},
		"refused":                 {script{id: inGroup}, script{tokenStatus: 400}, false, ErrEnded},
		"user info is down":       {script{info: inGroup}, script{id: address + verified, infoStatus: 503}, false, ErrUnavailable},
		"group stays":             {script{info: inGroup}, script{noID: true, info: inGroup}, true, nil},
		"group is gone":           {script{id: inGroup, info: inGroup}, script{noID: true}, false, ErrNoRole},
		"user info is newer":      {script{id: inGroup}, script{noID: true, info: `,"groups":[]`}, false, ErrNoRole},
		"ID token is still valid": {script{id: inGroup}, script{noID: true}, false, nil},
		"ID token has expired":    {script{id: inGroup}, script{noID: true}, true, ErrNoRole},
		"still unverified":        {script{id: inGroup + notVerified}, script{noID: true, info: address}, true, ErrUnverified},
	} {
		set(c.login)
		old, err := finish(t, p)
		if err != nil {
			t.Fatal(err)
		}
		set(c.renewal)
		if c.idExpired {
			old.grant.ClaimsExpire = time.Time{}
		}
		who, err := p.Renew(t.Context(), old)
		if !errors.Is(err, c.err) || !who.Renewable() || who.SameRefreshToken(old) != (c.renewal.tokenStatus != 0) {
			t.Errorf("%s: got %v and %q after %q; want %v and the newest token", name, err, who.grant.Refresh, old.grant.Refresh, c.err)
		}
	}
}

func TestDeviceRequestIsAuthenticated(t *testing.T) {
	for _, s := range []script{{}, {formAuth: true}} {
		p, _ := scripted(t, s, "sub=s:viewer")
		if _, err := p.BeginDevice(t.Context()); err != nil {
			t.Errorf("%+v: %v", s, err)
		}
	}
}

func TestSetupErrors(t *testing.T) {
	p, _ := scripted(t, script{}, "sub=s:viewer")
	p.options.Issuer += "/"
	if _, _, err := p.Begin(""); !errors.Is(err, ErrIssuer) {
		t.Errorf("a trailing slash: got %v; want %v", err, ErrIssuer)
	}
	for _, param := range []string{"prompt", "=x", "state=1"} {
		p.options.Params = []string{param}
		if err := p.options.Validate(); err == nil || !strings.Contains(err.Error(), "--oidc-param") {
			t.Errorf("parameter %q: got %v; want a refusal", param, err)
		}
	}
}

func FuzzUnseal(f *testing.F) {
	provider := func(issuer, key string) *Provider {
		p, err := New(Options{Issuer: issuer, ClientID: "c", Rules: []string{"a=b:viewer"}, SealKey: []byte(key)})
		if err != nil {
			f.Fatal(err)
		}
		return p
	}
	who := Person{grant: grant{Refresh: "r"}}
	text, err := provider("https://a.example", "key").Seal(who)
	if got, again := provider("https://a.example", "key").Unseal(text); err != nil || !got.SameRefreshToken(who) {
		f.Fatalf("round trip: got %+v, %v, %v", got, err, again)
	}
	others := []*Provider{provider("https://b.example", "key"), provider("https://a.example", "other")}
	f.Add(text)
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		for _, p := range others {
			if _, err := p.Unseal(text); !errors.Is(err, ErrEnded) {
				t.Errorf("Unseal(%q): got %v; want %v", text, err, ErrEnded)
			}
		}
	})
}
