//go:build drill

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const drillName = "api.example.com"

// issueDrillCertificate returns a self-signed certificate and its key, and adds it to roots.
func issueDrillCertificate(roots *x509.CertPool, serial int64, life time.Duration) (cert, key []byte) {
	private := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: fmt.Sprint("drill ", serial)}, DNSNames: []string{drillName},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(life),
	}
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(nil, template, template, private.Public(), private))})
	roots.AppendCertsFromPEM(cert)
	return cert, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(private))})
}

// TestDrillServiceCertificate renews the certificate of three nodes in two steps. It connects
// to the nodes themselves, because it is about their handshakes.
func TestDrillServiceCertificate(t *testing.T) {
	needDrill(t)
	s := &service{cluster: startManager(t)}
	certFile, keyFile := filepath.Join(s.dir, "cert.pem"), filepath.Join(s.dir, "key.pem")
	write := func(name string, content []byte) {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	roots := x509.NewCertPool()
	oldCert, oldKey := issueDrillCertificate(roots, 1, 5*24*time.Hour)
	newCert, newKey := issueDrillCertificate(roots, 2, 90*24*time.Hour)
	write(certFile, oldCert)
	write(keyFile, oldKey)
	_, urls := startServiceHosts(t, 1)
	s.conf = ordersConfig(urls...)
	own := s.renamed("own")
	own["tls"] = object{"public_key": certFile, "private_key": keyFile}
	for _, name := range []string{"gw-1", "gw-2", "gw-3"} {
		s.addNode(name, own)
		s.waitStates(testkit.Timeout, map[string]api.NodeState{name: api.Alive})
	}
	handshakes := 0
	allServe := func(serial int64) bool {
		all := true
		for _, n := range s.nodes {
			conn, err := tls.Dial("tcp", n.addr, &tls.Config{RootCAs: roots, ServerName: drillName})
			if err != nil {
				t.Fatalf("a handshake with %s failed: %v", n.name, err)
			}
			handshakes++
			all = all && conn.ConnectionState().PeerCertificates[0].SerialNumber.Int64() == serial
			conn.Close()
		}
		return all
	}
	waitListed := func(text string) {
		t.Helper()
		testkit.WaitFor(t, "binnacle nodes says "+text, func() error {
			if list, _, _ := s.cli("nodes"); strings.Count(list, text) != len(s.nodes) {
				return fmt.Errorf("it says:\n%s", list)
			}
			return nil
		})
	}
	t.Logf("five days before the expiry: %s", s.waitStatus(2*time.Minute, "cert.pem", "expires"))

	write(certFile, newCert)
	waitListed("renewal ignored")
	s.rollOut(s.renamed("during a renewal"), "--rollout", "all")
	if !allServe(1) {
		t.Error("a certificate without its key replaced the old one")
	}
	t.Log("with a new certificate and the old key, all nodes reported it, kept the old pair, and took a revision")

	write(keyFile, newKey)
	renewed := time.Now()
	testkit.WaitFor(t, "the new certificate", func() bool { return allServe(2) })
	t.Logf("all nodes served the new certificate %.1f s after its key was written; none of %d handshakes failed", time.Since(renewed).Seconds(), handshakes)
	waitListed("89 days left")
}
