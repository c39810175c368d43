package direct

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
)

// speaksOnlyHTTP1 reports whether t makes its TLS connections itself, and never offers HTTP/2.
func speaksOnlyHTTP1(t *http.Transport) bool {
	//lint:ignore SA1019 net/http still honors DialTLS
	if t.ForceAttemptHTTP2 || len(t.TLSNextProto) > 0 || t.DialTLSContext != nil || t.DialTLS != nil {
		return false
	}
	if t.TLSClientConfig == nil {
		return t.DialContext != nil // otherwise net/http turns HTTP/2 on
	}
	return len(t.TLSClientConfig.NextProtos) == 0
}

// handshakeTimeoutError has the words and methods of net/http's.
type handshakeTimeoutError struct{}

func (handshakeTimeoutError) Error() string   { return "net/http: TLS handshake timeout" }
func (handshakeTimeoutError) Timeout() bool   { return true }
func (handshakeTimeoutError) Temporary() bool { return true }

// secure adds TLS to a new connection, with the settings of standard. It closes c if that fails.
func (c *conn) secure(ctx context.Context, standard *http.Transport) error {
	config := cmp.Or(standard.TLSClientConfig.Clone(), new(tls.Config))
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(c.to.addr) // the dial has accepted it
	}
	if timeout := standard.TLSHandshakeTimeout; timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, handshakeTimeoutError{})
		defer cancel()
	}
	client := tls.Client(c.socket, config)
	if err := client.HandshakeContext(ctx); err != nil {
		c.close()
		return causeOr(ctx, err)
	}
	state := client.ConnectionState()
	c.stream, c.tls = client, &state
	return nil
}

// holdsUnread reports whether TLS has read more from the socket than the last response.
func (c *conn) holdsUnread() bool {
	if c.tls == nil {
		return false
	}
	c.socket.mode = never
	var b [1]byte
	n, err := c.stream.Read(b[:])
	return n > 0 || !errors.Is(err, os.ErrDeadlineExceeded)
}
