package bootstrap

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/netutil"

	"github.com/binnacle-project/binnacle/api"
)

// maxConns limits the connections that strangers can hold on a serving node.
const maxConns = 64

// Credentials holds the material that a peer received from its managers.
type Credentials struct {
	// Chain is the node's certificate, followed by the cluster's.
	Chain      tls.Certificate
	ClusterKey ed25519.PublicKey
	Bundle     Signed
}

// Server is the peer's side. All fields but CredentialList are required, and the functions must be safe
// for concurrent use.
type Server struct {
	// Credentials returns nil while the node has no bundle.
	Credentials func() *Credentials
	// ManagerAnswers asks a manager now. While one answers, the peer hands out
	// nothing, so that nobody gets past a revocation or the audit log.
	ManagerAnswers func(context.Context) bool
	// Config returns a revision as it was pushed, without the peer's own values.
	Config func(api.RevisionRef) ([]byte, error)
	// CredentialList returns the node's revoked tokens and API keys.
	CredentialList func() []api.Credential
	// Count is called for each request with "served" or "refused".
	Count func(result string)
	Log   *slog.Logger
}

var errNoBundle = errors.New("this node has not received a configuration from a manager yet")

// Serve answers new nodes on ln until ctx ends, and closes ln.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+Path, s.handle)
	srv := &http.Server{
		Handler: mux, ReadHeaderTimeout: connectTimeout, ReadTimeout: fetchTimeout, WriteTimeout: fetchTimeout, MaxHeaderBytes: 4 << 10,
		ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
	}
	srv.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	err := srv.Serve(tls.NewListener(netutil.LimitListener(ln, maxConns), &tls.Config{
		MinVersion: tls.VersionTLS13,
		// The handshake proves the client's key. The bundle decides whether that key is
		// trusted.
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			if c := s.Credentials(); c != nil {
				return &c.Chain, nil
			}
			return nil, errNoBundle
		},
	}))
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	o, err := s.offerTo(r)
	if err != nil {
		s.Count("refused")
		s.Log.Debug("refused a new node", "from", r.RemoteAddr, "err", err)
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	s.Count("served")
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(o) // a node that missed it asks again
}

// offerTo decides on one request. The caller reads the error, and may be a stranger.
func (s *Server) offerTo(r *http.Request) (offer, error) {
	c := s.Credentials()
	if c == nil {
		return offer{}, errNoBundle
	}
	b, err := c.Bundle.open(c.ClusterKey, c.Chain.Leaf.PublicKey, time.Now())
	if err != nil {
		return offer{}, err
	}
	token, ok := b.token(r.TLS.PeerCertificates[0].PublicKey, time.Now())
	switch {
	case !ok:
		return offer{}, errors.New("the join token is not valid here: it must name this peer's group, have no use limit, and be neither expired nor revoked")
	// A caller that hangs up halfway must not make the manager look absent.
	case s.ManagerAnswers(context.WithoutCancel(r.Context())):
		return offer{}, errors.New("this peer can reach a manager: check the new node's connection to the managers")
	case b.Revision.Number == 0:
		return offer{}, fmt.Errorf("group %s has no revision", b.Group)
	}
	config, err := s.Config(b.Revision)
	if err != nil {
		s.Log.Warn("a new node requested a revision that this node cannot provide", "revision", b.Revision.Number, "err", err)
		return offer{}, fmt.Errorf("this node cannot read its copy of revision %d; ask another node", b.Revision.Number)
	}
	s.Log.Info("sent the group's configuration to a new node", "revision", b.Revision.Number, "token", token.ID, "from", r.RemoteAddr)
	o := offer{Signed: c.Bundle, Config: config}
	if s.CredentialList != nil {
		o.Credentials = slices.DeleteFunc(s.CredentialList(), func(c api.Credential) bool { return c.Kind == api.CredentialLocal })
	}
	return o, nil
}
