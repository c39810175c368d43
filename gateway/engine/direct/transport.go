// Package direct sends simple requests to backends on the caller's goroutine.
//
// http.Transport runs two goroutines for each connection and passes every request
// and answer through both. It needs them to send a body while an answer arrives.
// A short request does not: it can be written at once and its answer read afterwards,
// which saves the hand-overs and two stacks for each connection.
//
// This package does that over HTTP/1.1, for requests without a body or with
// a short one that is in memory. It gives all other requests to an http.Transport. It
// parses the most common kind of answer itself, and leaves the others to net/http. The
// engine uses it on the fast path.
package direct

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"

	"golang.org/x/net/http/httpguts"
)

// These bound the header and the body of requests that are sent directly. They must fit
// into the send buffer of a socket, because nobody reads while they are written.
const (
	maxRequestBytes = 8 << 10
	MaxBodyBytes    = 4 << 10
)

// ShortBodyKey is a context key. The value true says that the body of a request has at most
// MaxBodyBytes, and can be read without waiting. The transport reads it only when it has a
// usable connection, and never sends it twice.
type ShortBodyKey struct{}

// defaultMaxHeaderBytes is http.Transport's bound on the header of an answer.
const defaultMaxHeaderBytes = 10 << 20

// Transport is an http.RoundTripper that sends the same bytes, repeats the same
// requests and returns the same answers and errors as the http.Transport it was
// made from. It has idle connections of its own, and is safe for concurrent use. It calls
// the GetConn hook of a trace only if no connection is idle.
type Transport struct {
	standard *http.Transport
	pool     *pool // nil if the settings of standard rule out direct requests
	takesTLS bool
}

// New returns a transport with the settings of standard, which must dial TCP
// connections. With a limit that the two would have to share, a time-out for
// headers or no keep-alive, it gives all requests to standard.
func New(standard *http.Transport) *Transport {
	t := &Transport{standard: standard}
	if standard.MaxIdleConns != 0 || standard.MaxConnsPerHost != 0 || standard.ResponseHeaderTimeout != 0 ||
		standard.DisableKeepAlives || standard.MaxIdleConnsPerHost < 0 || standard.Protocols != nil {
		return t
	}
	t.pool, t.takesTLS = newPool(standard), speaksOnlyHTTP1(standard)
	return t
}

// Close ends the dials under way and closes the transport's own connections, each
// as soon as it is idle. The transport must not be used afterwards.
func (t *Transport) Close() {
	if t.pool != nil {
		t.pool.close()
	}
}

// CloseIdleConnections closes those of the transport's own connections that are idle now.
func (t *Transport) CloseIdleConnections() {
	if t.pool != nil {
		t.pool.closeIdle(func(*conn) bool { return true })
	}
}

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if !t.takes(req) {
		return t.standard.RoundTrip(req)
	}
	askGzip := !t.standard.DisableCompression && first(req.Header["Accept-Encoding"]) == "" && first(req.Header["Range"]) == ""
	to := targetOf(req.URL)
	for {
		wire := wireOf(req, askGzip)
		if wire == nil {
			return t.standard.RoundTrip(req)
		}
		resp, err := t.attempt(req, to, wire)
		if errors.Is(err, errStale) {
			continue
		}
		if hasBody(req) {
			req.Body.Close()
		}
		if err != nil {
			return nil, causeOr(req.Context(), err)
		}
		if askGzip {
			decompress(resp)
		}
		return resp, nil
	}
}

func targetOf(u *url.URL) target {
	secure := u.Scheme == "https"
	switch {
	case u.Port() != "":
		return target{u.Host, secure}
	case secure:
		return target{net.JoinHostPort(u.Hostname(), "443"), true}
	}
	return target{net.JoinHostPort(u.Hostname(), "80"), false}
}

// attempt sends req on one connection. wire has its header.
func (t *Transport) attempt(req *http.Request, to target, wire *bytes.Buffer) (*http.Response, error) {
	ctx := req.Context()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	trace := httptrace.ContextClientTrace(ctx)
	c, err := t.pool.get(ctx, to, trace)
	if err != nil {
		return nil, err
	}
	if trace != nil && trace.GotConn != nil {
		trace.GotConn(httptrace.GotConnInfo{Conn: c.stream, Reused: !c.idleSince.IsZero()})
	}
	return c.exchange(req, wire, cmp.Or(t.standard.MaxResponseHeaderBytes, defaultMaxHeaderBytes))
}

// wireOf returns the header of req in one of the buffers, or nil if req is left to net/http.
func wireOf(req *http.Request, askGzip bool) *bytes.Buffer {
	wire := buffers.Get().(*bytes.Buffer)
	wire.Reset()
	if !writeRequest(wire, req) || wire.Len() > maxRequestBytes {
		return nil
	}
	if askGzip {
		writeField(wire, "Accept-Encoding", "gzip")
	}
	wire.WriteString("\r\n")
	return wire
}

// takes reports whether req is of a kind that can be sent directly.
func (t *Transport) takes(req *http.Request) bool {
	switch {
	case t.pool == nil, !fitsOneWrite(req), req.Close, req.TransferEncoding != nil, req.Trailer != nil,
		req.URL == nil || req.URL.Scheme != "http" && (req.URL.Scheme != "https" || !t.takesTLS),
		req.URL.Host == "" || !httpguts.ValidHostHeader(req.URL.Host),
		!isSimple(httptrace.ContextClientTrace(req.Context())):
		return false
	}
	if t.standard.Proxy == nil {
		return true
	}
	proxy, err := t.standard.Proxy(req)
	return proxy == nil && err == nil
}

// fitsOneWrite reports whether req has a common method, and no body or a short one.
func fitsOneWrite(req *http.Request) bool {
	switch {
	case hasBody(req):
		return expectsBody(req.Method) && req.ContentLength <= MaxBodyBytes && req.Context().Value(ShortBodyKey{}) == true
	case req.ContentLength != 0:
		return false
	case req.Method == http.MethodGet:
		return true
	}
	// net/http repeats a request that has one of these headers.
	return (expectsBody(req.Method) || req.Method == http.MethodDelete) &&
		req.Header["Idempotency-Key"] == nil && req.Header["X-Idempotency-Key"] == nil
}

// isSimple reports whether a trace, which may be nil, has no hooks but GetConn and GotConn.
func isSimple(t *httptrace.ClientTrace) bool {
	return t == nil || t.PutIdleConn == nil && t.GotFirstResponseByte == nil && t.Got100Continue == nil && t.Got1xxResponse == nil &&
		t.DNSStart == nil && t.DNSDone == nil && t.ConnectStart == nil && t.ConnectDone == nil &&
		t.TLSHandshakeStart == nil && t.TLSHandshakeDone == nil &&
		t.WroteHeaderField == nil && t.WroteHeaders == nil && t.Wait100Continue == nil && t.WroteRequest == nil
}

// causeOr returns why ctx has ended, or err if it has not. The end of a request
// closes its connection, and the error from that would hide the reason.
func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
