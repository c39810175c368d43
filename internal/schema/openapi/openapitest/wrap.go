package openapitest

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"sync"
	"testing"
)

// maxChecked is the size of the largest body that is checked. Larger ones would slow down load tests.
const maxChecked = 256 << 10

// reporter returns a function that checks a response. The first mismatch fails t when it ends.
func reporter(t testing.TB) func(r *http.Request, status int, header http.Header, body []byte) {
	var mu sync.Mutex
	var first error
	t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		if first != nil {
			t.Error(first)
		}
	})
	return func(r *http.Request, status int, header http.Header, body []byte) {
		if len(body) > maxChecked {
			return
		}
		if zr, err := gzip.NewReader(bytes.NewReader(body)); err == nil && header.Get("Content-Encoding") == "gzip" {
			body, _ = io.ReadAll(zr) // a truncated body fails the check
		}
		err := check(r, status, header.Get("Content-Type"), body)
		mu.Lock()
		defer mu.Unlock()
		if first == nil {
			first = err
		}
	}
}

// Middleware returns a wrapper that checks the responses of a handler.
func Middleware(t testing.TB) func(http.Handler) http.Handler {
	report := reporter(t)
	return func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			rec := &recorder{ResponseWriter: w, status: http.StatusOK}
			h.ServeHTTP(rec, r)
			if r.Context().Err() == nil { // a client that has left gets no response
				report(r, rec.status, w.Header(), rec.body.Bytes())
			}
		})
	}
}

// recorder keeps a copy of the status, and of the body if it is JSON.
type recorder struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (r *recorder) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

func (r *recorder) Write(p []byte) (int, error) {
	if isJSON(r.Header().Get("Content-Type")) {
		r.body.Write(p)
	}
	return r.ResponseWriter.Write(p)
}

func (r *recorder) Flush() { _ = http.NewResponseController(r.ResponseWriter).Flush() }

func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// Client returns a copy of c that checks the responses that it receives.
func Client(t testing.TB, c *http.Client) *http.Client {
	checked := *c
	next := c.Transport
	if next == nil {
		next = http.DefaultTransport
	}
	checked.Transport = transport{next, reporter(t)}
	return &checked
}

type transport struct {
	next   http.RoundTripper
	report func(*http.Request, int, http.Header, []byte)
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	var body []byte
	if isJSON(resp.Header.Get("Content-Type")) {
		body, err = io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			return nil, err
		}
		resp.Body = io.NopCloser(bytes.NewReader(body))
	}
	t.report(r, resp.StatusCode, resp.Header, body)
	return resp, nil
}
