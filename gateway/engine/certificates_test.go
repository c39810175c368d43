package engine

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestRenewedCertificatesAreUsed(t *testing.T) {
	certFile, keyFile, oldRoots := selfSigned(t)
	newCert, newKey, newRoots := selfSigned(t)
	var presented atomic.Pointer[x509.Certificate]
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		presented.Store(r.TLS.PeerCertificates[0])
		w.Header().Set("Connection", "close")
		fmt.Fprint(w, `{"ok":true}`)
	}))
	backend.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	backend.StartTLS()
	defer backend.Close()
	raw := fmt.Appendf(nil, `{"version":3,"timeout":"1m","tls":{"public_key":%q,"private_key":%q},
		"client_tls":{"allow_insecure_connections":true,"client_certs":[{"certificate":%[1]q,"private_key":%[2]q}]},
		"endpoints":[{"endpoint":"/","backend":[{"host":[%q],"url_pattern":"/"}]}]}`, certFile, keyFile, backend.URL)
	e := newEngine(t, raw)
	current, _ := e.Current()
	_, url := serve(t, e, current.Settings)
	// uses reports whether the client and the backend both see a certificate of roots.
	uses := func(roots *x509.CertPool) bool {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
		resp, err := client.Get(strings.Replace(url, "http:", "https:", 1))
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK && presented.Load().Equal(resp.TLS.PeerCertificates[0])
	}

	if err := os.Rename(newCert, certFile); err != nil {
		t.Fatal(err)
	}
	if err := e.Apply(t.Context(), raw, ref(2)); err != nil {
		t.Fatalf("a swap between the two files of a renewal: %v", err)
	}
	if all := e.Certificates(); len(all) != 2 || !strings.Contains(all[0].Problem, "does not match") || !uses(oldRoots) {
		t.Errorf("with half a renewal: got %+v; want the old certificate in use, and the problem", all)
	}
	if err := os.Rename(newKey, keyFile); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the new certificate", func() bool { return uses(newRoots) })
	if all := e.Certificates(); all[0].Problem != "" || !all[0].Expires.Equal(presented.Load().NotAfter) {
		t.Errorf("after the renewal: got %+v", all)
	}
}
