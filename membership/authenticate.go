package membership

import (
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Authenticate identifies a connection's node by its certificate. It runs for each
// request, reads only memory, and sees a revocation at once. allowExpired admits an
// expired certificate, for POST /v1/renew.
//
// Errors are *api.Problem: 401 without a certificate, with an expired one and
// for a node that is not registered, 403 for one that was revoked, 410 for a
// certificate by a cluster key that has been ended since the handshake.
func (r *Registry) Authenticate(cs *tls.ConnectionState, allowExpired bool) (Record, error) {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		r.count.refused("no_certificate").Inc()
		return Record{}, problem(http.StatusUnauthorized, "A node certificate is required",
			"the connection has no client certificate: enroll with POST /v1/enroll and use the certificate that it returns")
	}
	cert := cs.PeerCertificates[0]
	fp := pki.Fingerprint(cert.RawSubjectPublicKeyInfo)
	r.mu.RLock()
	n := r.byKey[fp]
	var rec Record
	if n != nil {
		rec = n.rec
	}
	r.mu.RUnlock()
	switch id, err := pki.NodeOf(cert, r.o.Authority.Cluster()); {
	case n == nil || err != nil || id != rec.ID:
		r.count.refused("unknown").Inc()
		return Record{}, problem(http.StatusUnauthorized, "The node is not registered",
			"this manager does not know the key of node %.60q, because the node was forgotten, or the manager was restored from an earlier backup; enroll it again with a join token", cert.Subject.CommonName)
	case !rec.Revoked.IsZero():
		r.count.refused("revoked").Inc()
		r.sign(rec.ID, func(n *node) { n.noteRevokedCall(time.Now()) })
		return Record{}, errRevoked(rec)
	case r.o.Authority.Rotated() && r.o.Authority.IssuerOf(cert) == nil:
		r.count.refused("expired").Inc()
		return Record{}, problem(http.StatusGone, "The node was left behind by a rotation of the cluster key",
			"the certificate of %s is signed by a key that has been ended: give the node a new join token", rec.ID)
	case !allowExpired && time.Now().After(cert.NotAfter):
		r.count.refused("expired").Inc()
		return Record{}, problem(http.StatusUnauthorized, "The node's certificate has expired",
			"the certificate of %s expired at %s: renew it with POST /v1/renew", rec.ID, cert.NotAfter.Format(time.RFC3339))
	}
	return rec, nil
}

func errRevoked(rec Record) error {
	return problem(http.StatusForbidden, "The node was revoked",
		"node %s was revoked at %s by %s: its key is permanently banned; to run this machine again, remove its state folder and enroll it again", rec.ID, rec.Revoked.Format(time.RFC3339), rec.RevokedBy)
}

// GossipAllow refuses gossip of nodes that are not registered or were revoked,
// for gossip.Options.Allow of a manager.
func (r *Registry) GossipAllow(id binnacle.NodeID, key ed25519.PublicKey) error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n := r.nodes[id]
	if n == nil || !n.rec.Revoked.IsZero() || !key.Equal(ed25519.PublicKey(n.rec.PublicKey)) {
		return fmt.Errorf("node %s is not registered with this key", id)
	}
	return nil
}
