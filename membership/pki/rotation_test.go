package pki

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func rotate(t testing.TB, a *Authority) {
	t.Helper()
	keyring, fingerprint, err := a.NextKeyring()
	if err = errors.Join(err, a.Adopt(keyring, fingerprint)); err != nil {
		t.Fatal(err)
	}
}

func parseChain(c *tls.Certificate) (chain []*x509.Certificate) {
	for _, der := range c.Certificate {
		chain = append(chain, must(x509.ParseCertificate(der)))
	}
	return chain
}

func TestRotationIsKept(t *testing.T) {
	a := newAuthority(t)
	cluster, first := a.Cluster(), a.Fingerprint()
	reopened := func(stage string) {
		t.Helper()
		imported := filepath.Join(t.TempDir(), "ca")
		if err := ImportKeyring(imported, must(a.Keyring())); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{a.dir, imported} {
			b := must(OpenAuthority(dir))
			_, named, _ := CAPublicKey(b.Newest().CAPEM())
			if b.Cluster() != cluster || named != cluster || b.FirstFingerprint() != first || !b.Key().Equal(a.Key()) || !b.Newest().Key().Equal(a.Newest().Key()) {
				t.Errorf("%s: got cluster %s with keys %.12s and %.12s", stage, b.Cluster(), b.Fingerprint(), b.Newest().Fingerprint())
			}
		}
	}
	for range 2 {
		old := must(KeyPEM(a.Key()))
		rotate(t, a)
		reopened("open")
		if err := a.EndOld(); err != nil {
			t.Fatal(err)
		}
		reopened("ended")
		for _, file := range must(filepath.Glob(filepath.Join(a.dir, "*"))) {
			if bytes.Contains(must(os.ReadFile(file)), old) {
				t.Errorf("%s still has the old key", file)
			}
		}
	}
	if err := os.Remove(filepath.Join(a.dir, keyringFile)); err != nil {
		t.Fatal(err)
	}
	if b, err := OpenAuthority(a.dir); err == nil {
		t.Errorf("without its keyring, the folder opens as cluster %s", b.Cluster())
	}
}

func TestWhoIsAcceptedInARotation(t *testing.T) {
	a, now := newAuthority(t), time.Now()
	old := a.Newest()
	rotate(t, a)
	next := a.Newest()
	manager := func(by *Authority) []*x509.Certificate { return parseChain(must(by.issueManager(nil, now))) }
	peer := func(by *Authority) []*x509.Certificate {
		b := must(by.IssuePeer("m-1"))
		return parseChain(new(must(tls.X509KeyPair(b, b))))
	}
	node := func(by *Authority) *x509.Certificate {
		return must(parseCert(must(by.IssueNodeFor(must(NewNodeKey()).Public().(ed25519.PublicKey), "n-1"))))
	}
	want := func(accepted bool, what string, err error) {
		t.Helper()
		if accepted != (err == nil) {
			t.Errorf("%s: got %v; want accepted: %t", what, err, accepted)
		}
	}
	want(true, "a manager, at a node that has not moved", old.VerifyManager(manager(a)))
	want(true, "a manager, at a node that has moved", next.VerifyManager(manager(a)))
	want(true, "a manager, at an older manager", old.VerifyPeer(peer(a)[0]))
	want(true, "a manager, at one that has ended the old key", next.VerifyPeerChain(peer(a)))
	want(true, "a manager that has not moved", a.VerifyPeerChain(peer(old)))
	want(true, "a node that has not moved", a.verifyNode(node(old), now))
	want(true, "a node that has moved", a.verifyNode(node(next), now))
	want(false, "the old key, at a node that has moved", next.VerifyManager(manager(old)))
	want(false, "the old key with another manager's certificates", next.VerifyManager(slices.Concat(manager(old), manager(next))))
	want(false, "the old key with another peer's certificates", next.VerifyPeerChain(slices.Concat(peer(old), peer(next))))

	if err := a.EndOld(); err != nil {
		t.Fatal(err)
	}
	want(true, "a node that has moved, after the end", a.verifyNode(node(next), now))
	want(false, "a node of the ended key", a.verifyNode(node(old), now))
	want(false, "a peer of the ended key", a.VerifyPeerChain(peer(old)))
	if err := old.VerifyManager(manager(a)); !errors.Is(err, ErrOtherKey) {
		t.Errorf("a node that was left behind: got %v; want ErrOtherKey", err)
	}
	if err := old.VerifyManager(manager(newAuthority(t))); !errors.Is(err, ErrNotManager) || errors.Is(err, ErrOtherKey) {
		t.Errorf("a manager of another cluster: got %v; want only ErrNotManager", err)
	}
}

func TestAdoptRefuses(t *testing.T) {
	a := newAuthority(t)
	sibling, siblingKey, _ := a.NextKeyring()
	foreign, foreignKey, _ := newAuthority(t).NextKeyring()
	if a.Adopt(foreign, foreignKey) == nil || a.Adopt(sibling, foreignKey) == nil {
		t.Error("a keyring of another cluster, or with another key than announced, was adopted")
	}
	first := must(a.Keyring())
	rotate(t, a)
	if a.Adopt(sibling, siblingKey) == nil || a.Adopt(first, a.FirstFingerprint()) == nil {
		t.Error("another successor, or an earlier keyring, was adopted")
	}
	// Without the first key, nobody can continue a lineage and so claim its license.
	other := newAuthority(t)
	rotate(t, other)
	forged := &keyring{[]*x509.Certificate{a.signing().cert, other.Newest().signing().cert}, other.Newest().ring.Load().valid}
	if _, err := decodeKeyring(must(forged.encode())); err == nil {
		t.Error("a lineage with a foreign successor was read")
	}
}

func FuzzKeyring(f *testing.F) {
	a := newAuthority(f)
	f.Add(must(a.Keyring()))
	rotate(f, a)
	f.Add(must(a.Keyring()))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeKeyring(b)
		if err != nil {
			return
		}
		if again, err := decodeKeyring(must(r.encode())); err != nil || again.newest().fp != r.newest().fp {
			t.Fatalf("round trip of %q: %v", b, err)
		}
	})
}
