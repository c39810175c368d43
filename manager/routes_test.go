package manager

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/openapitest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/membership"
)

// startTest runs a whole manager on loopback ports of its own. Each response of its operator
// API is checked against the OpenAPI description.
func startTest(t *testing.T, change func(*Options)) *Manager {
	t.Helper()
	o := DefaultOptions()
	o.DataDir = t.TempDir()
	o.HTTPAddr, o.NodeAddr, o.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	o.OTLPGRPCAddr, o.OTLPHTTPAddr = "127.0.0.1:0", "127.0.0.1:0"
	if change != nil {
		change(&o)
	}
	m, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	m.handler = openapitest.Middleware(t)(m.handler)
	done := make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() { done <- m.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := testkit.Receive(t, done); err != nil {
			t.Errorf("stop the manager: %v", err)
		}
	})
	awaitReady(t, m, done)
	return m
}

// newJoinToken makes what nodes join with.
func newJoinToken(t *testing.T, m *Manager) membership.JoinToken {
	t.Helper()
	created, err := m.tokens.Create(t.Context(), api.NewToken{Kind: membership.KindJoin})
	if err != nil {
		t.Fatal(err)
	}
	token, err := membership.ParseJoinToken(created.Secret)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// awaitReady waits until m serves; done brings the error of its Run.
func awaitReady(t *testing.T, m *Manager, done <-chan error) {
	t.Helper()
	testkit.WaitFor(t, "the manager is ready", func() bool {
		select {
		case err := <-done:
			t.Fatalf("the manager ended: %v", err)
		default:
		}
		return m.ready.Load()
	})
}

// TestRights: a single right opens what it names and nothing else.
func TestRights(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.AnonymousRole = "nobody" })
	b, err := os.ReadFile(filepath.Join(m.opts.DataDir, "tokens", "reader.token"))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"/jaeger/api/services": 200, "/v1/nodes": 200, "/v1/groups": 403, "/v1/tokens": 403} {
		if got := get(t, m, path, strings.TrimSpace(string(b)), nil); got != want {
			t.Errorf("GET %s with reader.token: status %d; want %d", path, got, want)
		}
	}
}

func get(t *testing.T, m *Manager, path, token string, header map[string]string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.HTTPAddr()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	for k, v := range header {
		if k == "Host" {
			req.Host = v
		}
		req.Header.Set(k, v)
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

// TestBrowserGuards: another site's page may change nothing, a rebound name
// reads nothing, and a person without a session is sent to the login.
func TestBrowserGuards(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	post := func(header map[string]string) int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+m.HTTPAddr()+"/v1/login-codes", nil)
		if err != nil {
			t.Fatal(err)
		}
		for k, v := range header {
			req.Header.Set(k, v)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode
	}
	admin, err := os.ReadFile(filepath.Join(m.opts.DataDir, "tokens", "admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	auth := "Bearer " + strings.TrimSpace(string(admin))
	if got := post(map[string]string{"Authorization": auth}); got != http.StatusCreated {
		t.Errorf("without a browser: status %d; want 201", got)
	}
	if got := post(map[string]string{"Authorization": auth, "Sec-Fetch-Site": "cross-site"}); got != http.StatusForbidden {
		t.Errorf("from another site: status %d; want 403", got)
	}
	if got := post(map[string]string{"Authorization": auth, "Origin": "http://evil.example"}); got != http.StatusForbidden {
		t.Errorf("from another origin: status %d; want 403", got)
	}
	if got := get(t, m, "/v1/nodes", "", nil); got != http.StatusOK {
		t.Errorf("anonymous from loopback: status %d; want 200", got)
	}
	if got := get(t, m, "/v1/nodes", "", map[string]string{"Host": "evil.example"}); got != http.StatusUnauthorized {
		t.Errorf("by a rebound name: status %d; want 401", got)
	}
	if got := get(t, m, "/nodes", "", map[string]string{"Host": "evil.example", "Accept": "text/html"}); got != http.StatusSeeOther {
		t.Errorf("a person without a session: status %d; want 303 to the login", got)
	}
}

// TestPortInUse: the message names address and flag, and what was opened before
// is closed again.
func TestPortInUse(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	o := DefaultOptions()
	o.DataDir = t.TempDir()
	o.HTTPAddr, o.NodeAddr, o.GossipAddr = "127.0.0.1:0", m.NodeAddr(), GossipOff
	o.OTLPGRPCAddr, o.OTLPHTTPAddr = "", ""
	_, err := Open(t.Context(), o)
	if err == nil || !strings.Contains(err.Error(), m.NodeAddr()) || !strings.Contains(err.Error(), "--node-addr") {
		t.Fatalf("got %v; want the address and the flag", err)
	}
	o.NodeAddr = "127.0.0.1:0" // the state's lock is free again
	again, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if err := again.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestOptionsNameTheFlag(t *testing.T) {
	for flag, change := range map[string]func(*Options){
		"--data-dir":               func(o *Options) { o.DataDir = "" },
		"--http-addr":              func(o *Options) { o.HTTPAddr = "9897" },
		"--node-addr":              func(o *Options) { o.NodeAddr = ":99999" },
		"--tls-cert":               func(o *Options) { o.TLSCert = "x" },
		"--tls ":                   func(o *Options) { o.TLS = "yes" },
		"--tls=auto":               func(o *Options) { o.TLS, o.TLSCert, o.TLSKey = TLSAuto, "x", "y" },
		"--anonymous-role":         func(o *Options) { o.AnonymousRole = "king" },
		"--metrics-histograms":     func(o *Options) { o.MetricsHistograms = "some" },
		"--metrics-retention":      func(o *Options) { o.MetricsRetention = 0 },
		"--otlp-max-request-bytes": func(o *Options) { o.MaxRequestBytes = 0 },
	} {
		o := DefaultOptions()
		change(&o)
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s: got %v; want an error that names the flag", flag, err)
		}
	}
	if err := DefaultOptions().Validate(); err != nil {
		t.Errorf("the defaults are not valid: %v", err)
	}
}
