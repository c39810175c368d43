package agent

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/pki"
)

func TestMovedNodeNeverReturnsToTheOldKey(t *testing.T) {
	pub, key, _ := ed25519.GenerateKey(nil)
	a, err := pki.OpenAuthority(t.TempDir() + "/ca")
	if err != nil {
		t.Fatal(err)
	}
	keyring, fingerprint, err := a.NextKeyring()
	if err = errors.Join(err, a.Adopt(keyring, fingerprint)); err != nil {
		t.Fatal(err)
	}
	old, next := a.Keys()
	issue := func(by *pki.Authority) api.RenewResponse {
		cert, _ := by.IssueNodeFor(pub, "n-1")
		return api.RenewResponse{Certificate: string(cert), CA: string(by.CAPEM()), MembershipCert: base64.StdEncoding.EncodeToString(by.MembershipCert("n-1", pub))}
	}
	first, move := issue(old), issue(next)
	move.OldKey = api.OldKey{CA: first.CA, MembershipCert: first.MembershipCert}
	id, err := newIdentity(savedIdentity{NodeID: "n-1", Cluster: a.Cluster(), Certificate: first.Certificate, CA: first.CA}, key)
	if err == nil {
		id, err = id.renewed(move)
	}
	if err != nil {
		t.Fatal(err)
	}

	for signing, want := range map[*pki.Authority]bool{old: true, next: false} {
		plan := &api.Plan{ClusterKey: api.KeyPlan{Signing: signing.Fingerprint(), Newest: fingerprint}}
		if got := containsKey(id.signers(plan), old.PublicKey()); got != want {
			t.Errorf("the old key may sign: got %t; want %t", got, want)
		}
		if _, _, err := pki.VerifyMembership(signing.PublicKey(), a.Cluster(), id.gossipCert(plan)); err != nil {
			t.Errorf("gossip: %v", err)
		}
	}
	var agent Agent
	agent.lastIdentity.Store(id)
	if got := agent.keyToTrust(old.Fingerprint()); got != fingerprint {
		t.Errorf("a token that names the old key: the node trusts %s; want %s", got, fingerprint)
	}
	if _, err := id.renewed(first); err == nil {
		t.Error("a renewal took the node back to the old key")
	}
}
