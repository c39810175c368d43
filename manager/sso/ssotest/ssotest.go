// Package ssotest runs a real OpenID Connect provider in a test, with people who
// have groups, and a browser that logs in there.
package ssotest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// What a manager needs to log people in at the provider.
const (
	ClientID     = "binnacle"
	ClientSecret = "client-secret"
	Password     = "password"
)

// Server is a running provider.
type Server struct {
	*httptest.Server

	mu        sync.Mutex // guards what follows
	redirects []string
	groups    map[string][]string // by person
	storage   *storage.Storage
}

// Start runs a provider until the test ends. groups are those of each person;
// each has Password.
func Start(t testing.TB, groups map[string][]string) *Server {
	t.Helper()
	s := &Server{groups: groups}
	var handler http.Handler
	s.Server = testkit.StoppableServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(w, r) }))
	storage.RegisterClients(storage.WebClient(ClientID, ClientSecret))
	s.storage = storage.NewStorage(people(groups))
	handler = exampleop.SetupServer(s.URL, store{s.storage, s}, nil, false)
	return s
}

// Allow lets the provider send browsers to an address of a manager.
func (s *Server) Allow(redirect string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.redirects = append(s.redirects, redirect)
}

// SetGroups changes the groups of a person.
func (s *Server) SetGroups(person string, groups ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups[person] = groups
}

// EndSession logs a person out at the provider.
func (s *Server) EndSession(t testing.TB, person string) {
	t.Helper()
	if err := s.storage.TerminateSession(t.Context(), person, ClientID); err != nil {
		t.Fatal(err)
	}
}

// SecretFile writes ClientSecret into a file.
func SecretFile(t testing.TB) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client-secret")
	if err := os.WriteFile(file, []byte(ClientSecret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Browser returns a client that keeps cookies and follows redirects.
func Browser(t testing.TB) *http.Client {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &http.Client{Jar: jar, Timeout: 30 * time.Second}
}

var requestID = regexp.MustCompile(`name="id" value="([^"]+)"`)

// Login goes to address, which leads to the provider, types the name and the
// password there, and returns what the browser ends at.
func (s *Server) Login(t testing.TB, browser *http.Client, address, person string) *http.Response {
	t.Helper()
	form, err := browser.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer form.Body.Close()
	page, err := io.ReadAll(form.Body)
	if err != nil {
		t.Fatal(err)
	}
	id := requestID.FindSubmatch(page)
	if id == nil {
		t.Fatalf("%s led to %s, not to the provider's login:\n%s", address, form.Request.URL, page)
	}
	end, err := browser.PostForm(s.URL+"/login/username", url.Values{"username": {person}, "password": {Password}, "id": {string(id[1])}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { end.Body.Close() })
	return end
}

// Confirm types a device code and confirms it, as a person does on a phone.
func (s *Server) Confirm(t testing.TB, code, person string) {
	t.Helper()
	if err := s.storage.CompleteDeviceAuthorization(t.Context(), strings.TrimSpace(code), person); err != nil {
		t.Fatal(err)
	}
}

// people are the provider's accounts.
type people map[string][]string

func (p people) GetUserByID(id string) *storage.User {
	if _, ok := p[id]; !ok {
		return nil
	}
	return &storage.User{ID: id, Username: id, Password: Password, Email: id + "@example.com", EmailVerified: true}
}
func (p people) GetUserByUsername(name string) *storage.User { return p.GetUserByID(name) }
func (p people) ExampleClientID() string                     { return "service" }

// store adds groups to the provider's claims, and one client with all flows.
type store struct {
	*storage.Storage
	server *Server
}

func (s store) SetUserinfoFromToken(ctx context.Context, info *oidc.UserInfo, token, subject, origin string) error {
	if err := s.Storage.SetUserinfoFromToken(ctx, info, token, subject, origin); err != nil {
		return err
	}
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	info.AppendClaims("groups", slices.Clone(s.server.groups[info.Subject]))
	return nil
}

func (s store) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	if id != ClientID {
		return nil, fmt.Errorf("client %q is not registered", id)
	}
	c, err := s.Storage.GetClientByClientID(ctx, id)
	return client{c, s.server}, err
}

type client struct {
	op.Client
	server *Server
}

func (c client) RedirectURIs() []string {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	return slices.Clone(c.server.redirects)
}

func (client) GrantTypes() []oidc.GrantType {
	return []oidc.GrantType{oidc.GrantTypeCode, oidc.GrantTypeRefreshToken, oidc.GrantTypeDeviceCode}
}
