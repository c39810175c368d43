package peering

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
)

func newAuthority(t testing.TB) *pki.Authority {
	a, err := pki.OpenAuthority(filepath.Join(t.TempDir(), caFolder))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// listening returns a running group on a state in memory, with a port of its own.
func listening(t testing.TB, name string, a *pki.Authority) *Group {
	t.Helper()
	dir := t.TempDir()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err = errors.Join(err, etcd.Claim(filepath.Join(dir, stateFolder))); err != nil {
		t.Fatal(err)
	}
	g, err := New(Options{DataDir: dir, Authority: a, Name: name, Addr: ln.Addr().String(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	g.store = statetest.Memory(t)
	g.local.Store(&Local{Ready: func() bool { return true }, AuditKey: func(*http.Request, error) {}})
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			if c := tls.Server(c, g.peerTLS); c.Handshake() == nil {
				g.Serve(c)
			}
		}
	}()
	t.Cleanup(func() { ln.Close(); g.Close() })
	return g
}

func TestOnlyManagersGetIn(t *testing.T) {
	a := newAuthority(t)
	g := listening(t, "a", a)
	pub, key, _ := ed25519.GenerateKey(nil)
	nodePEM, err := a.Issue(pub, "n-1", time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	node, err := pki.NodeCertificate(nodePEM, key)
	if err != nil {
		t.Fatal(err)
	}
	managerOf := func(a *pki.Authority) []tls.Certificate {
		b, _ := a.IssuePeer("m-1")
		cert, err := tls.X509KeyPair(b, b)
		if err != nil {
			t.Fatal(err)
		}
		return []tls.Certificate{cert}
	}
	for who, certs := range map[string][]tls.Certificate{
		"a manager": managerOf(a), "a node": {node}, "a manager of another cluster": managerOf(newAuthority(t)), "anybody": nil,
	} {
		config := pki.EnrollTLS(a.Fingerprint())
		config.ServerName, config.Certificates = pki.PeerServerName, certs
		err := call(t.Context(), newClient(config), http.MethodGet, g.o.Addr, pathHeartbeat, nil, new(heartbeat))
		if (err == nil) != (who == "a manager") {
			t.Errorf("%s asks for a heartbeat: got %v", who, err)
		}
	}
}

// The manager with the wrong clock is named by all, itself included.
func TestWrongClockIsNamed(t *testing.T) {
	a := newAuthority(t)
	for want, offsets := range map[string][2]time.Duration{"Manager c": {0, time.Minute}, "Manager a": {time.Minute, time.Minute}} {
		g := listening(t, "a", a)
		for i, name := range []string{"b", "c"} {
			p := listening(t, name, a)
			p.Handle("GET 127.0.0.1"+pathHeartbeat, httpkit.Serve(p.log, func(w http.ResponseWriter, _ *http.Request) error {
				h := p.ownHeartbeat()
				h.Now = h.Now.Add(offsets[i])
				return httpkit.WriteJSON(w, h)
			}))
			g.members = append(g.members, member{Peer: p.Self()})
			testkit.WaitFor(t, "a heartbeat", func() bool { return g.hear(t.Context(), p.Self()).beat.ID != "" })
		}
		if got := g.Status(nil).Attention; len(got) != 1 || got[0].Subject != want || !strings.HasSuffix(got[0].Key, "/clock") {
			t.Errorf("clocks ahead by %v: got %+v; want %s", offsets, got, want)
		}
	}
}

func TestInvitationEndsWithItsToken(t *testing.T) {
	g := listening(t, "a", newAuthority(t))
	inv, err := g.Invite(t.Context(), api.NewInvitation{}, "t-revoked")
	if err != nil {
		t.Fatal(err)
	}
	if err := g.invitations.redeem(t.Context(), inv.Token); err == nil || !strings.Contains(err.Error(), "expired with the token") {
		t.Errorf("got %v; want a refusal", err)
	}
}

// FuzzKeyRequest feeds the one route that strangers reach.
func FuzzKeyRequest(f *testing.F) {
	g := listening(f, "a", newAuthority(f))
	inv, err := g.Invite(f.Context(), api.NewInvitation{}, "")
	if err != nil {
		f.Fatal(err)
	}
	guess, _ := membership.ParseJoinToken(inv.Token)
	guess.Secret = strings.Repeat("A", len(guess.Secret))
	for _, seed := range []string{``, `{}`, `null`, `{"invitation": "` + guess.String() + `"}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body string) {
		w := httptest.NewRecorder()
		err := g.invitations.handleKey(w, httptest.NewRequest(http.MethodPost, "https://"+pki.PeerServerName+pathKey, strings.NewReader(body)))
		if err == nil || w.Body.Len() > 0 || httpkit.ProblemOf(err).Status >= http.StatusInternalServerError {
			t.Errorf("body %q: got %v and %d bytes; want a refusal", body, err, w.Body.Len())
		}
	})
}
