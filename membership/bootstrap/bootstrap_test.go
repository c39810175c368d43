package bootstrap

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func public(secret string) ed25519.PublicKey { return TokenKey(secret).Public().(ed25519.PublicKey) }

// peer is a sound peer and a request that it would serve, until a test changes either.
type peer struct {
	authority *pki.Authority
	signer    ed25519.PrivateKey
	chain     tls.Certificate
	bundle    Bundle
	config    []byte
	managerUp bool
	request   Request
	served    atomic.Bool
}

func newPeer(cluster, config string) *peer {
	a, now := must(pki.NewAuthority(TokenKey(cluster))), time.Now()
	cert := must(a.Issue(public("node"), "n-1", now, now.Add(time.Hour)))
	return &peer{
		authority: a, signer: a.Key(), config: []byte(config),
		chain: must(tls.X509KeyPair(slices.Concat(cert, a.CAPEM()), must(pki.KeyPEM(TokenKey("node"))))),
		bundle: Bundle{
			Group: "edge", Revision: api.RevisionRef{Number: 4, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(config)))},
			Peer: "n-1", PeerKey: public("node"), Tokens: []Token{{ID: "j-1", Key: public("secret")}}, Issued: now, Expires: now.Add(Life),
		},
		request: Request{Secret: "secret", Fingerprint: a.Fingerprint()},
	}
}

// declare turns the token into a declared join secret.
func (p *peer) declare() *peer {
	p.bundle.Tokens[0].Voucher = declared.Claim{Fingerprint: p.request.Fingerprint, Expires: p.bundle.Expires}.Voucher("secret")
	p.request.Fingerprint = ""
	return p
}

func (p *peer) serve(t *testing.T) string {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	s := &Server{
		Credentials: func() *Credentials {
			return &Credentials{p.chain, p.authority.PublicKey(), must(p.bundle.Sign(p.signer))}
		},
		ManagerAnswers: func(context.Context) bool { return p.managerUp },
		Config:         func(api.RevisionRef) ([]byte, error) { p.served.Store(true); return p.config, nil },
		Count:          func(string) {}, Log: testkit.Log(t),
	}
	var wg sync.WaitGroup
	wg.Go(func() { s.Serve(t.Context(), ln) })
	t.Cleanup(wg.Wait)
	return ln.Addr().String()
}

// answer is what the peer would send if it checked nothing.
func (p *peer) answer() ([]byte, []*x509.Certificate) {
	return must(json.Marshal(offer{Signed: must(p.bundle.Sign(p.signer)), Config: p.config})), must(x509.ParseCertificates(slices.Concat(p.chain.Certificate...)))
}

// TestEachSideChecks tries each fault on the peer, and on the new node alone.
func TestEachSideChecks(t *testing.T) {
	for name, c := range map[string]struct {
		change         func(*peer)
		byPeer, byNode string // the refusal, empty for none
	}{
		"sound":                 {func(*peer) {}, "", ""},
		"unknown token":         {func(p *peer) { p.request.Secret = "other" }, "not valid here", "does not name"},
		"expired token":         {func(p *peer) { p.bundle.Tokens[0].Expires = time.Now() }, "not valid here", "does not name"},
		"expired bundle":        {func(p *peer) { p.bundle.Expires = time.Now() }, "expired", "expired"},
		"another's bundle":      {func(p *peer) { p.bundle.PeerKey = public("other") }, "another node", "another node"},
		"signed by a node":      {func(p *peer) { p.signer = TokenKey("node") }, "did not sign", "did not sign"},
		"another cluster":       {func(p *peer) { p.chain = newPeer("other", "").chain }, "not a node of", "not a node of"},
		"borrowed CA":           {func(p *peer) { p.chain.Certificate[0] = newPeer("other", "").chain.Certificate[0] }, "not a node of", "not a node of"},
		"no revision":           {func(p *peer) { p.bundle.Revision.Number = 0 }, "no revision", "not the one"},
		"a manager answers":     {func(p *peer) { p.managerUp = true }, "can reach a manager", ""},
		"join secret":           {func(p *peer) { p.declare() }, "", ""},
		"no voucher":            {func(p *peer) { p.request.Fingerprint = "" }, "", "knows the join secret"},
		"earlier voucher":       {func(p *peer) { p.declare().bundle.Expires = p.bundle.Expires.Add(time.Hour) }, "", "knows the join secret"},
		"another key's voucher": {func(p *peer) { p.declare().bundle.Tokens = newPeer("other", "").declare().bundle.Tokens }, "", "knows the join secret"},
		"another group":         {func(p *peer) { p.request.Group = "payments" }, "", "for group edge"},
		"changed bytes":         {func(p *peer) { p.config = []byte("other") }, "", "not the one"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPeer("cluster", "config")
			c.change(p)
			if _, err := p.request.verify(p.answer()); (err == nil) != (c.byNode == "") || !strings.Contains(fmt.Sprint(err), c.byNode) {
				t.Errorf("the new node: got %v; want %q", err, c.byNode)
			}
			p.request.Peers = []string{p.serve(t)}
			_, err := Fetch(t.Context(), p.request)
			if p.served.Load() != (c.byPeer == "") || (err == nil) != (c.byPeer+c.byNode == "") || !strings.Contains(fmt.Sprint(err), c.byPeer) {
				t.Errorf("the peer: served %v, got %v; want %q", p.served.Load(), err, c.byPeer)
			}
		})
	}
}

func TestNewestBundleWins(t *testing.T) {
	stale, fresh := newPeer("cluster", "taken back"), newPeer("cluster", "current")
	stale.bundle.Issued, stale.bundle.Revision.Number = time.Now().Add(-time.Hour), 5
	q := fresh.request
	q.Peers = []string{stale.serve(t), fresh.serve(t), stale.serve(t), testkit.FreeAddr(t), "no port"}
	if got, err := Fetch(t.Context(), q); err != nil || string(got.Config) != "current" {
		t.Errorf("got %v, %v; want the current configuration", got, err)
	}
}

func TestKeyOfMostPeersWins(t *testing.T) {
	usual, odd := newPeer("cluster", "current").declare(), newPeer("other", "newer").declare()
	odd.bundle.Issued = time.Now().Add(time.Hour)
	q := usual.request
	q.Peers = []string{usual.serve(t), odd.serve(t), usual.serve(t)}
	if got, err := Fetch(t.Context(), q); err != nil || string(got.Config) != "current" {
		t.Errorf("got %v, %v; want the current configuration", got, err)
	}
}

func TestRenew(t *testing.T) {
	f := func(status int, behind string, ok, denied bool) {
		t.Helper()
		m := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(api.HeaderBehind, behind)
			w.WriteHeader(status)
			fmt.Fprint(w, "{}")
		}))
		defer m.Close()
		if _, err := Renew(t.Context(), m.Client().Transport, m.Listener.Addr().String()); (err == nil) != ok || errors.Is(err, ErrDenied) != denied {
			t.Errorf("status %d, behind %q: got %v", status, behind, err)
		}
	}
	f(200, "", true, false)
	f(200, "1", false, false)
	f(503, "", false, false)
	f(403, "", false, true)
}

func FuzzOffer(f *testing.F) {
	p := newPeer("cluster", "config")
	body, chain := p.answer()
	f.Add(body)
	f.Add([]byte(`{"bundle": null}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if got, err := p.request.verify(body, chain); err == nil && !bytes.Equal(got.Config, p.config) {
			t.Fatalf("took the unsigned configuration %q", got.Config)
		}
	})
}
