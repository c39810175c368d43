package engine

import (
	"context"
	"maps"
	"net/http"
	"strings"

	"github.com/luraproject/lura/v2/proxy"
)

// fastCall calls one backend on the fast path. Lura's HTTP proxy and http.Client each
// copy a request's URL and headers before they send it. fastCall gives a simple GET
// straight to the transport, and an answer with status 200 straight to the parser.
// It hands every other outcome to those two as if they had made the call, so
// redirects, statuses and errors remain theirs.
type fastCall struct {
	transport   http.RoundTripper
	setsHeaders bool // transport changes the header of a request, as telemetry does
	parse       proxy.HTTPResponseParser
	// plain is Lura's proxy on transport, and plainWith makes one on another client.
	plain     proxy.Proxy
	plainWith func(*http.Client) proxy.Proxy
}

func (f *fastCall) do(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
	if !isSimpleGet(r) {
		return f.plain(ctx, r)
	}
	r.Params = nil // they are in the URL now, and need no memory while the backend works
	resp, err := f.transport.RoundTrip(f.newRequest(ctx, r))
	if err == nil && resp.StatusCode == http.StatusOK && ctx.Err() == nil {
		return f.parse(ctx, resp)
	}
	return f.plainWith(&http.Client{Transport: &replay{resp: resp, err: err, next: f.transport}})(ctx, r)
}

func (f *fastCall) newRequest(ctx context.Context, r *proxy.Request) *http.Request {
	req := http.Request{
		Method: http.MethodGet, URL: r.URL, Host: r.URL.Host, Header: r.Headers, Body: http.NoBody,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}
	if f.setsHeaders { // the backends of an endpoint share r.Headers
		req.Header = maps.Clone(req.Header)
	}
	return req.WithContext(ctx)
}

// isSimpleGet reports whether r is a GET that Lura and http.Client would send
// unchanged. They turn a user in the URL into a header, drop an empty port, and parse
// an escaped host again.
func isSimpleGet(r *proxy.Request) bool {
	u := r.URL
	return r.Method == http.MethodGet && r.Body == http.NoBody && r.Headers != nil && r.Headers["Content-Length"] == nil &&
		u.User == nil && u.Host != "" && !strings.HasSuffix(u.Host, ":") && !strings.Contains(u.Host, "%")
}

// replay answers its first request with the outcome of a call that was already made.
// It sends later ones, which follow redirects.
type replay struct {
	resp *http.Response
	err  error
	used bool
	next http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (r *replay) RoundTrip(req *http.Request) (*http.Response, error) {
	if r.used {
		return r.next.RoundTrip(req)
	}
	r.used = true
	return r.resp, r.err
}
