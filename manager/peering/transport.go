package peering

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Routes between managers. All other paths are etcd's. Bodies are decoded leniently,
// so that neighboring versions work together.
const (
	pathHeartbeat = "/peer/v1/heartbeat"
	pathKey       = "/peer/v1/key"
	pathMembers   = "/peer/v1/members"
)

const (
	dialTimeout = 3 * time.Second
	// maxAnswerBytes bounds a JSON answer of another manager.
	maxAnswerBytes = 64 << 20
)

// transport is the server and the client of the routes between managers.
type transport struct {
	peerTLS, secretTLS *tls.Config    // the second is nil without a shared secret
	open               *http.ServeMux // for callers without a certificate
	routes             *http.ServeMux
	server             *http.Server
	conns              *connQueue
	peers              *peerConns
	client             *http.Client // over peers
	removed            sync.Map     // has the ids of removed managers as keys
}

func newTransport(o Options, id string) (*transport, error) {
	cert, err := openCertificate(o.DataDir, o.Authority, id)
	if err != nil {
		return nil, err
	}
	peers := newPeerConns(o.Authority, cert)
	t := &transport{open: http.NewServeMux(), routes: http.NewServeMux(), conns: newConnQueue(), peers: peers, client: clientOver(peers)}
	if t.peerTLS, err = o.Authority.PeerServerTLS(); err != nil {
		return nil, err
	}
	if t.secretTLS, err = o.Join.secretTLS(); err != nil {
		return nil, err
	}
	t.server = httpkit.Server(t.open, o.Log)
	t.server.ConnState = func(c net.Conn, s http.ConnState) {
		if s == http.StateClosed || s == http.StateHijacked {
			peers.forget(c.(*tls.Conn).NetConn())
		}
	}
	t.server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, c.(*tls.Conn).NetConn())
	}
	strangers := t.server.Handler
	t.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if Caller(r) == "" {
			w.Header().Set("Connection", "close")
			strangers.ServeHTTP(w, r)
			return
		}
		if _, removed := t.removed.Load(Caller(r)); removed {
			w.Header().Set("Connection", "close")
			httpkit.Serve(o.Log, refuseRemoved).ServeHTTP(w, r)
			return
		}
		t.routes.ServeHTTP(w, r) // without a deadline: a snapshot takes its time
	})
	go t.server.Serve(t.conns) // until Close
	return t, nil
}

// connKey finds the connection of a request in its context.
type connKey struct{}

// closeAfter makes r the last request of its connection. In return, the end of a cluster key does
// not interrupt it.
func (t *transport) closeAfter(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close")
	t.peers.forget(r.Context().Value(connKey{}).(net.Conn))
}

var dialer = &net.Dialer{Timeout: dialTimeout, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}}

func newPool() *http.Transport {
	return &http.Transport{MaxIdleConnsPerHost: 8, IdleConnTimeout: httpkit.IdleTimeout / 2, DisableCompression: true}
}

// newClient returns a client for a manager that has no cluster key yet.
func newClient(config *tls.Config) *http.Client {
	pool := newPool()
	pool.DialContext, pool.TLSClientConfig, pool.TLSHandshakeTimeout = dialer.DialContext, config, dialTimeout
	return clientOver(pool)
}

func clientOver(rt http.RoundTripper) *http.Client {
	return &http.Client{Transport: rt, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// TLSFor returns the configuration for a client that asks for a manager, and nil for
// all other server names.
func (t *transport) TLSFor(serverName string) *tls.Config {
	switch serverName {
	case pki.PeerServerName:
		return t.peerTLS
	case pki.SecretServerName:
		return t.secretTLS
	}
	return nil
}

// Serve takes over a connection whose handshake was made with TLSFor.
func (t *transport) Serve(c *tls.Conn) {
	if t.peers.accept(c) != nil {
		c.Close()
		return
	}
	select {
	case t.conns.queue <- c:
	case <-t.conns.ctx.Done():
		c.Close()
	}
}

// Handle serves a pattern of http.ServeMux to other managers, and to nobody else.
func (t *transport) Handle(pattern string, h http.Handler) { t.routes.Handle(pattern, h) }

// Client calls other managers at "https://"+Peer.Addr. It has no time-out of its own.
func (t *transport) Client() *http.Client { return t.client }

// Get fetches a JSON document from another manager.
func (t *transport) Get(ctx context.Context, addr, path string, out any) error {
	return call(ctx, t.client, http.MethodGet, addr, path, nil, out)
}

// Close ends all connections with other managers.
func (t *transport) Close() error {
	t.client.CloseIdleConnections()
	return t.server.Close()
}

// Caller returns the id of the manager that sent r, or "" for anybody else.
func Caller(r *http.Request) string {
	if r.TLS == nil || r.TLS.ServerName != pki.PeerServerName || len(r.TLS.PeerCertificates) == 0 {
		return ""
	}
	return r.TLS.PeerCertificates[0].Subject.CommonName
}

// call exchanges JSON documents. A refusal is an *api.Problem.
func call(ctx context.Context, c *http.Client, method, addr, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "https://"+addr+path, &body)
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return errors.Unwrap(err) // without the URL, which says nothing to people
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if err != nil {
		return err
	}
	if resp.StatusCode == http.StatusOK {
		return json.Unmarshal(b, out)
	}
	if p := new(api.Problem); json.Unmarshal(b, p) == nil && p.Status != 0 {
		return p
	}
	return httpkit.Fail(http.StatusServiceUnavailable, "the manager at %s returned %s: it may still be starting", addr, resp.Status)
}

// readRequest decodes the small JSON body of a request.
func readRequest[T any](w http.ResponseWriter, r *http.Request) (v T, err error) {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 16<<10)).Decode(&v); err != nil {
		return v, httpkit.Fail(http.StatusBadRequest, "invalid JSON body for %s", r.URL.Path)
	}
	return v, nil
}

// connQueue is a net.Listener of connections that were accepted elsewhere.
type connQueue struct {
	queue  chan net.Conn
	ctx    context.Context // until Close
	cancel context.CancelFunc
}

func newConnQueue() *connQueue {
	q := &connQueue{queue: make(chan net.Conn)}
	q.ctx, q.cancel = context.WithCancel(context.Background())
	return q
}

func (q *connQueue) Accept() (net.Conn, error) {
	select {
	case c := <-q.queue:
		return c, nil
	case <-q.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (q *connQueue) Close() error   { q.cancel(); return nil }
func (q *connQueue) Addr() net.Addr { return &net.TCPAddr{} }
