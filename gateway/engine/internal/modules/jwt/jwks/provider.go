package jwks

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	krakendjose "github.com/krakend/krakend-jose/v2"
	"github.com/luraproject/lura/v2/core"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
)

// maxSetBytes is room for several hundred keys with their certificates.
const maxSetBytes = 1 << 20

// Provider says where a key set is and how its server is authenticated. Keys may be
// shared only where all fields are equal.
type Provider struct {
	URL          string
	CA           []byte // PEM; trusted in addition to the system's
	Fingerprints [][]byte
	CipherSuites []uint16
	Insecure     bool
}

// Client returns an HTTP client that authenticates the provider as KrakenD does.
func (p Provider) Client() *http.Client {
	c := &tls.Config{MinVersion: tls.VersionTLS12, CipherSuites: p.CipherSuites, InsecureSkipVerify: p.Insecure}
	if len(c.CipherSuites) == 0 {
		c.CipherSuites = krakendjose.DefaultEnabledCipherSuites
	}
	if len(p.CA) > 0 {
		if c.RootCAs, _ = x509.SystemCertPool(); c.RootCAs == nil {
			c.RootCAs = x509.NewCertPool()
		}
		c.RootCAs.AppendCertsFromPEM(p.CA)
	}
	dialer := krakendjose.NewDialer(krakendjose.SecretProviderConfig{Fingerprints: p.Fingerprints}, c)
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, TLSClientConfig: c,
		TLSHandshakeTimeout: fetchTimeout, IdleConnTimeout: 90 * time.Second,
	}
	if len(p.Fingerprints) > 0 {
		t.DialTLSContext = dialer.DialTLSContext
	}
	return &http.Client{Transport: t, CheckRedirect: httpbackend.FollowWithoutSecrets}
}

// Download fetches the key set. Its errors leave out the URL, which may hold a secret.
func (p Provider) Download(ctx context.Context, client *http.Client) (Set, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL, nil)
	if err != nil {
		return nil, errors.New("jwk_url is not a URL")
	}
	req.Header.Set("User-Agent", core.KrakendUserAgent)
	resp, err := client.Do(req)
	if err != nil {
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			err = withURL.Err
		}
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("the provider responded with status %d", resp.StatusCode)
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxSetBytes+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxSetBytes {
		return nil, fmt.Errorf("the key set is larger than %d MiB", maxSetBytes>>20)
	}
	return Parse(data)
}
