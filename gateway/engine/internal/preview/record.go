package preview

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"hash"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// recording builds a sample while its request is served. Backend calls can outlive the request,
// so all changes go through update.
type recording struct {
	started time.Time
	send    func(*sample)

	mu      sync.Mutex // guards what follows
	sample  *sample    // nil once it is sent
	bytes   int
	pending map[*call]time.Time // calls without a header or an error, with their start
}

// update calls f unless the sample is sent. f may return a cause to skip the sample.
func (rec *recording) update(f func(*sample) (skip string)) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if rec.sample == nil {
		return
	}
	skip := f(rec.sample)
	if rec.bytes > maxSampleBytes {
		skip = skipLarge
	}
	if skip != "" {
		rec.send(&sample{Endpoint: rec.sample.Endpoint, Skip: skip})
		rec.sample = nil
	}
}

func (rec *recording) skip(cause string) { rec.update(func(*sample) string { return cause }) }

// begin copies r, and returns the request to serve in its place.
func (rec *recording) begin(r *http.Request) *http.Request {
	r = r.WithContext(context.WithValue(r.Context(), observerKey{}, rec))
	rec.update(func(s *sample) string {
		s.Method, s.URI, s.Host, s.RemoteAddr = r.Method, cmp.Or(r.RequestURI, r.URL.RequestURI()), r.Host, r.RemoteAddr
		s.ProtoMajor, s.ProtoMinor, s.TLS, s.Header = r.ProtoMajor, r.ProtoMinor, r.TLS != nil, r.Header.Clone()
		rec.bytes += len(s.URI) + headerBytes(s.Header)
		if s.Body = (body{Length: r.ContentLength, Complete: r.ContentLength == 0}); hasBody(r) && !s.Body.Complete {
			r.Body = &recordedBody{r.Body, rec, &s.Body, rec.started}
		}
		return ""
	})
	return r
}

func headerBytes(h http.Header) (n int) {
	for name, values := range h {
		for _, v := range values {
			n += len(name) + len(v)
		}
	}
	return n
}

func (rec *recording) conclude(o Outcome) {
	rec.update(func(s *sample) string {
		s.Outcome = o
		if o.Reason.Is(reason.Circumstantial) {
			return "the running revision gave no regular response (" + o.Reason.Describe().Text + ")"
		}
		return ""
	})
}

// finish sends the sample.
func (rec *recording) finish() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if rec.sample == nil {
		return
	}
	for c, started := range rec.pending {
		c.Latency, c.Err = time.Since(started), faultOf(context.DeadlineExceeded)
	}
	rec.send(rec.sample)
	rec.sample = nil
}

func faultOf(err error) fault { return fault{err.Error(), failure.Of(err)} }

// roundTrip sends req through next and records the exchange.
func (rec *recording) roundTrip(b Backend, next http.RoundTripper, req *http.Request) (*http.Response, error) {
	if b.Shadow {
		return next.RoundTrip(req)
	}
	c, started := newCall(b, req), time.Now()
	rec.update(func(s *sample) string {
		if len(s.Calls) == maxCalls {
			return skipCalls
		}
		if rec.pending == nil {
			rec.pending = map[*call]time.Time{}
		}
		s.Calls, rec.pending[c] = append(s.Calls, c), started
		rec.bytes += len(c.URL) + headerBytes(c.Header)
		return ""
	})
	if hasBody(req) {
		req = req.WithContext(req.Context()) // a copy
		req.Body = &hashedBody{req.Body, rec, c, sha256.New()}
	}
	resp, err := next.RoundTrip(req)
	rec.update(func(*sample) string {
		delete(rec.pending, c)
		c.Latency = time.Since(started)
		if err != nil {
			c.Err = faultOf(err)
			return ""
		}
		if isEventStream(resp.Header) || resp.StatusCode == http.StatusSwitchingProtocols {
			return skipStream
		}
		c.Status, c.ResponseHeader = resp.StatusCode, resp.Header.Clone()
		rec.bytes += headerBytes(c.ResponseHeader)
		if c.Response = (body{Length: resp.ContentLength, Complete: resp.ContentLength == 0}); !c.Response.Complete {
			resp.Body = &recordedBody{resp.Body, rec, &c.Response, time.Now()}
		}
		return ""
	})
	return resp, err
}

func isEventStream(h http.Header) bool { return mediaType(h) == "text/event-stream" }

func mediaType(h http.Header) string {
	t, _, _ := strings.Cut(h.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(t))
}

// recordedBody copies what is read of a body. It reads nothing by itself.
type recordedBody struct {
	io.ReadCloser
	rec     *recording
	copy    *body
	started time.Time
}

// Read implements io.Reader.
func (r *recordedBody) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.rec.update(func(*sample) string {
		b := r.copy
		if b.Complete || b.Err != (fault{}) {
			return ""
		}
		if r.rec.bytes += n; r.rec.bytes > maxSampleBytes || b.Length > maxSampleBytes {
			return skipLarge
		}
		b.Data, b.Time = append(b.Data, p[:n]...), time.Since(r.started)
		if b.Complete = err == io.EOF || int64(len(b.Data)) == b.Length; err != nil && !b.Complete {
			b.Err = fault{err.Error(), failure.OfBody(err)}
		}
		return ""
	})
	return n, err
}

// whole reports whether all of the body is known. A JSON decoder may stop just before the end.
func (b body) whole() bool { return b.Complete || b.Err == fault{} && json.Valid(b.Data) }

// hashedBody keeps the hash of what a transport has read of a call's body.
type hashedBody struct {
	io.ReadCloser
	rec  *recording
	call *call
	hash hash.Hash
}

// Read implements io.Reader.
func (h *hashedBody) Read(p []byte) (int, error) {
	n, err := h.ReadCloser.Read(p)
	h.rec.update(func(*sample) string {
		h.hash.Write(p[:n])
		h.hash.Sum(h.call.BodySum[:0])
		return ""
	})
	return n, err
}
