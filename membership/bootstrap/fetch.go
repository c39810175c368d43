package bootstrap

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	connectTimeout = 3 * time.Second
	fetchTimeout   = 20 * time.Second
	// maxOffer has room for a configuration and a full credential list.
	maxOffer = api.MaxNodeBody + 112<<20
	// maxPeers are asked at once, so that one with an old bundle does not decide.
	maxPeers = 5
)

// Request identifies a new node and the peers to ask.
type Request struct {
	// Peers are host:port. A name stands for all its addresses.
	Peers []string
	// Secret and Fingerprint come from the join token. A declared join secret has no
	// fingerprint, and the bundle must then vouch for the cluster key.
	Secret, Fingerprint string
	// Group is the group that the node wants; empty means the token's.
	Group binnacle.Group
}

// Result is a verified configuration with the bundle that authorizes it.
type Result struct {
	Bundle
	Config []byte
	// Credentials are the peer's revocations, and the API keys that the cluster key has signed.
	Credentials []api.Credential

	signer string // the fingerprint of the bundle's key
}

// Fetch asks some of the peers and returns the configuration with the newest bundle.
// If none has one for this node, the error gives the reason of each.
func Fetch(ctx context.Context, q Request) (*Result, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	rt, err := q.transport()
	if err != nil {
		return nil, err
	}
	addrs, unresolved := choose(ctx, q.Peers)
	results, errs := make([]*Result, len(addrs)), make([]error, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() {
			if results[i], errs[i] = q.ask(ctx, rt, addr); errs[i] != nil {
				errs[i] = fmt.Errorf("peer %s: %w", addr, errs[i])
			}
		})
	}
	wg.Wait()
	results = slices.DeleteFunc(results, func(r *Result) bool { return r == nil })
	if len(results) == 0 {
		return nil, errors.Join(append(errs, unresolved)...)
	}
	// Any holder of a join secret can vouch for a key of its own, so the key of most peers counts.
	votes := make(map[string]int)
	for _, r := range results {
		if q.Fingerprint == "" {
			votes[r.signer]++
		}
	}
	return slices.MaxFunc(results, func(a, b *Result) int {
		return cmp.Or(cmp.Compare(votes[a.signer], votes[b.signer]), a.Issued.Compare(b.Issued))
	}), nil
}

// choose resolves peers and picks at most maxPeers addresses at random.
func choose(ctx context.Context, peers []string) (addrs []string, unresolved error) {
	if len(peers) == 0 {
		return nil, errors.New("no peer is configured")
	}
	for _, peer := range peers {
		var ips []string
		host, port, err := net.SplitHostPort(peer)
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			ips, err = net.DefaultResolver.LookupHost(ctx, host)
			cancel()
		}
		unresolved = errors.Join(unresolved, err)
		for _, ip := range ips {
			addrs = append(addrs, net.JoinHostPort(ip, port))
		}
	}
	mathrand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	addrs = addrs[:min(len(addrs), maxPeers)]
	slices.Sort(addrs) // the same failures then read the same
	return addrs, unresolved
}

// transport proves the token's key, and only to nodes of the token's cluster.
func (q Request) transport() (*http.Transport, error) {
	key, blank := TokenKey(q.Secret), &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, blank, blank, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create a certificate for the join token: %w", err)
	}
	return &http.Transport{
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout: connectTimeout, DisableKeepAlives: true, MaxResponseHeaderBytes: 4 << 10,
		TLSClientConfig: &tls.Config{
			MinVersion:         tls.VersionTLS13,
			Certificates:       []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
			InsecureSkipVerify: true, // replaced by VerifyConnection
			VerifyConnection: func(cs tls.ConnectionState) error {
				_, err := q.clusterKey(cs.PeerCertificates)
				return err
			},
		},
	}, nil
}

// clusterKey returns the key that the token's fingerprint names, if it signed the
// first certificate of chain. Whether that node may act as a peer is up to its bundle.
func (q Request) clusterKey(chain []*x509.Certificate) (ed25519.PublicKey, error) {
	if len(chain) == 2 && (q.Fingerprint == "" || pki.Fingerprint(chain[1].RawSubjectPublicKeyInfo) == q.Fingerprint) {
		if key, ok := chain[1].PublicKey.(ed25519.PublicKey); ok && chain[0].CheckSignatureFrom(chain[1]) == nil {
			return key, nil
		}
	}
	return nil, errors.New("it is not a node of the cluster that the join token names")
}

func (q Request) ask(ctx context.Context, rt http.RoundTripper, addr string) (*Result, error) {
	resp, body, err := get(ctx, rt, addr)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, refusal(resp, body)
	}
	return q.verify(body, resp.TLS.PeerCertificates)
}

// verify checks the offer of the peer that showed chain.
func (q Request) verify(body []byte, chain []*x509.Certificate) (*Result, error) {
	clusterKey, err := q.clusterKey(chain)
	if err != nil {
		return nil, err
	}
	var o offer
	if err := json.Unmarshal(body, &o); err != nil {
		return nil, fmt.Errorf("decode its response: %w", err)
	}
	b, err := o.open(clusterKey, chain[0].PublicKey, time.Now())
	if err != nil {
		return nil, err
	}
	claim := declared.Claim{Fingerprint: pki.Fingerprint(chain[1].RawSubjectPublicKeyInfo), Expires: b.Expires}
	switch token, ok := b.token(TokenKey(q.Secret).Public(), time.Now()); {
	case !ok:
		return nil, errors.New("its bundle does not name this join token")
	case q.Fingerprint == "" && !claim.Verify(token.Voucher, q.Secret):
		return nil, errors.New("its bundle is not from a manager that knows the join secret")
	case q.Group != "" && q.Group != b.Group:
		return nil, fmt.Errorf("the join token is for group %s, but this node requested %s", b.Group, q.Group)
	case b.Revision.Number == 0 || fmt.Sprintf("%x", sha256.Sum256(o.Config)) != b.Revision.SHA256:
		return nil, errors.New("the configuration is not the one that its bundle names")
	}
	return &Result{b, o.Config, credentials.FromPeer(o.Credentials, clusterKey, b.Group), claim.Fingerprint}, nil
}

// ErrDenied says that a manager answered and gives this node no bundle.
var ErrDenied = errors.New("the manager sent this node no bootstrap bundle")

// Renew gets a peer's bundle from the manager at addr; rt carries the node's
// certificate. Any error but ErrDenied means that no manager with quorum answered.
func Renew(ctx context.Context, rt http.RoundTripper, addr string) (Signed, error) {
	var s Signed
	resp, body, err := get(ctx, rt, addr)
	switch {
	case err != nil:
	case resp.Header.Get(api.HeaderBehind) != "":
		err = errors.New("the manager has no quorum and may have missed a revocation")
	case resp.StatusCode/100 == 4:
		err = fmt.Errorf("%w: %w", ErrDenied, refusal(resp, body))
	case resp.StatusCode != http.StatusOK:
		err = refusal(resp, body)
	default:
		err = json.Unmarshal(body, &s)
	}
	return s, err
}

func get(ctx context.Context, rt http.RoundTripper, addr string) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+Path, nil)
	if err != nil {
		return nil, nil, err
	}
	resp, err := rt.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxOffer)) // a longer one fails to decode
	return resp, body, err
}

func refusal(resp *http.Response, body []byte) error {
	return fmt.Errorf("answered %d: %s", resp.StatusCode, binnacle.Line(strings.TrimSpace(string(body[:min(len(body), 300)]))))
}
