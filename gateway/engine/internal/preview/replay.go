package preview

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// maxResponseBytes leaves room for a response that is much larger than its recorded parts.
const maxResponseBytes = 8 * maxSampleBytes

// replay runs a sample through one configuration. It is also the client that gets the response.
type replay struct {
	sample *sample
	// control accepts the differences of calls that can be noise, and adds them to noise.
	control bool
	// live paces the calls that are really sent. If it is nil, none is.
	live *liveCalls
	// resend has recorded calls that are sent again, if that is safe.
	resend []*call

	// Only the request's goroutine uses these.
	outcome Outcome
	status  int
	header  http.Header
	body    bytes.Buffer

	mu      sync.Mutex // guards what follows
	noise   noise
	skipped string
	made    []*call     // all its calls, in the order of their start
	used    []*call     // the recorded calls that the configuration has made too
	other   []otherCall // its calls that were not recorded
	ended   bool        // calls that outlive the request change nothing
}

// otherCall is a call that differs from all recorded ones.
type otherCall struct {
	*call
	sent     bool
	repeated bool  // it is a write that was recorded only once
	standIn  *call // whose response it got, if it was not sent; may be nil
}

// run serves the sample. Afterwards r does not change any more.
func (r *replay) run(ctx context.Context, side Side) *replay {
	ctx, cancel := context.WithCancel(context.WithValue(ctx, observerKey{}, r))
	defer cancel()
	r.header = http.Header{}
	req, err := r.request(ctx)
	started := time.Now()
	if err != nil {
		r.skip(skipUnstable)
	} else {
		side.Handler.ServeHTTP(r, req)
	}
	r.outcome.Status = cmp.Or(r.outcome.Status, r.status, http.StatusOK)
	if side.WriteTimeout > 0 && time.Since(started) > side.WriteTimeout && r.outcome.Reason == "" {
		r.outcome.Reason, r.outcome.Detail = reason.Truncated, "write_timeout"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	return r
}

func (r *replay) request(ctx context.Context) (*http.Request, error) {
	s := r.sample
	u, err := url.ParseRequestURI(s.URI)
	if err != nil {
		return nil, err
	}
	req := &http.Request{
		Method: s.Method, URL: u, RequestURI: s.URI, Host: s.Host, RemoteAddr: s.RemoteAddr, Header: s.Header.Clone(),
		Proto: "HTTP/" + strconv.Itoa(s.ProtoMajor) + "." + strconv.Itoa(s.ProtoMinor), ProtoMajor: s.ProtoMajor, ProtoMinor: s.ProtoMinor,
		ContentLength: s.Body.Length, Body: http.NoBody,
	}
	if req.Header == nil {
		req.Header = http.Header{}
	}
	if s.TLS {
		req.TLS = &tls.ConnectionState{HandshakeComplete: true}
	}
	if b := s.Body; b.Length != 0 {
		// A refused request keeps what it has, so that a candidate which lets it pass is noticed.
		b.Complete = b.Complete || b.Err == fault{} && s.Outcome.Status >= http.StatusBadRequest
		req.Body = &replayedBody{ctx: ctx, replay: r, body: b}
	}
	return req.WithContext(ctx), nil
}

// Header implements http.ResponseWriter.
func (r *replay) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *replay) WriteHeader(status int) { r.status = cmp.Or(r.status, status) }

// Write implements http.ResponseWriter.
func (r *replay) Write(p []byte) (int, error) {
	if r.body.Len()+len(p) > maxResponseBytes {
		r.skip(skipLarge)
		return 0, io.ErrShortWrite
	}
	return r.body.Write(p)
}

// Flush exists because gin asserts it.
func (r *replay) Flush() {}

func (r *replay) conclude(o Outcome) { r.outcome = o }

func (r *replay) skip(cause string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended {
		r.skipped = cmp.Or(r.skipped, cause)
	}
}

// roundTrip answers a call from the recording, or sends it if that is safe.
func (r *replay) roundTrip(b Backend, next http.RoundTripper, req *http.Request) (*http.Response, error) {
	defer closeBody(req)
	if b.Shadow {
		return nil, errNotSent
	}
	c := newCall(b, req)
	var data []byte
	if hasBody(req) {
		var err error
		if data, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
		c.BodySum = sha256.Sum256(data)
	}
	recorded, send := r.match(c)
	switch {
	case send && r.live.hasEffects(r.sample.Endpoint):
		r.skip(skipEffects)
		return nil, errNotSent
	case send:
		r.live.Reserve() // the next sample waits for it, because waiting here would look like a timeout
		if hasBody(req) {
			req = req.WithContext(req.Context())
			req.Body = io.NopCloser(bytes.NewReader(data))
		}
		resp, err := next.RoundTrip(req)
		if err == nil {
			r.live.judge(r.sample, c, resp.StatusCode)
		}
		return resp, err
	case recorded == nil:
		return nil, errNotSent
	}
	return r.respond(recorded, b, req)
}

// match decides what becomes of c: it gets a recorded response, is sent, or fails.
func (r *replay) match(c *call) (recorded *call, send bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return nil, false
	}
	if len(r.made) == maxCalls {
		r.skipped = cmp.Or(r.skipped, skipCalls)
		return nil, false
	}
	r.made = append(r.made, c)
	equal := slices.DeleteFunc(slices.Clone(r.sample.Calls), func(recorded *call) bool { return len(r.noise.filter(diffCall(recorded, c))) > 0 })
	unused := slices.DeleteFunc(slices.Clone(equal), r.isUsedLocked)
	if len(unused) > 0 {
		r.used = append(r.used, unused[0])
		if slices.Contains(r.resend, unused[0]) && r.maySend(c) {
			r.other = append(r.other, otherCall{call: c, sent: true})
			return nil, true
		}
		return winner(unused[0], equal), false
	}
	if len(equal) > 0 {
		if !c.isRead() {
			r.other = append(r.other, otherCall{call: c, repeated: true, standIn: equal[0]})
		}
		return winner(equal[0], equal), false
	}
	nearest := nearestCall(slices.DeleteFunc(slices.Clone(r.sample.Calls), r.isUsedLocked), c)
	if r.control && nearest != nil {
		if differences := diffCall(nearest, c); !slices.ContainsFunc(differences, isNeverNoise) {
			r.noise, r.used = r.noise.with(differences), append(r.used, nearest)
			return nearest, false
		}
	}
	if r.maySend(c) && (nearest == nil || !nearest.Backend.SideEffects) {
		r.other = append(r.other, otherCall{call: c, sent: true})
		return nil, true
	}
	r.other = append(r.other, otherCall{call: c, standIn: nearest})
	return nearest, false
}

// maySend reports whether c is safe to send. A backend with client credentials would need a token,
// which takes a POST.
func (r *replay) maySend(c *call) bool {
	return r.live != nil && isRead(r.sample.Method) && c.isRead() && c.Backend.Credentials == "" &&
		spelling.IsRead(&http.Request{Method: c.Method, URL: parseURL(c.URL), Header: c.Header})
}

func (r *replay) isUsedLocked(c *call) bool { return slices.Contains(r.used, c) }

func isNeverNoise(d difference) bool {
	return d.Kind == api.DiffCallMethod || d.Kind == api.DiffCallHost || d.Kind == api.DiffCallPath
}

// winner returns c, or the best of the equal calls if c got no whole response. The best has the
// lowest class of status, and then came first. Concurrent calls all get the best, because any of
// them can finish first in a replay.
func winner(c *call, equal []*call) *call {
	failed := func(c *call) bool { return c.Err != fault{} || !c.Response.whole() }
	whole := slices.DeleteFunc(slices.Clone(equal), failed)
	if len(whole) == 0 || !failed(c) && !c.Backend.Concurrent {
		return c
	}
	return slices.MinFunc(whole, func(a, b *call) int {
		return cmp.Or(cmp.Compare(a.Status/100, b.Status/100), cmp.Compare(a.Latency+a.Response.Time, b.Latency+b.Response.Time))
	})
}

// respond repeats a recorded response, with its latency and its failure.
func (r *replay) respond(c *call, b Backend, req *http.Request) (*http.Response, error) {
	latency, err := c.Latency, c.Err.error()
	if b.HeaderTimeout > 0 && b.HeaderTimeout < latency && b.HeaderTimeout != c.Backend.HeaderTimeout {
		latency, err = b.HeaderTimeout, fault{"timeout awaiting response headers", reason.BackendTimeout}.error()
	}
	if err := cmp.Or(sleep.For(req.Context(), latency), err); err != nil {
		return nil, err
	}
	header := c.ResponseHeader.Clone()
	if header == nil {
		header = http.Header{}
	}
	return &http.Response{
		Status: strconv.Itoa(c.Status) + " " + http.StatusText(c.Status), StatusCode: c.Status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: header, ContentLength: c.Response.Length, Request: req,
		Body: &replayedBody{ctx: req.Context(), replay: r, body: c.Response, delay: c.Response.Time},
	}, nil
}

func (f fault) error() error {
	switch {
	case f == fault{}:
		return nil
	case f.Reason == "":
		return errors.New(f.Text)
	}
	return failure.Mark(f.Reason, errors.New(f.Text))
}

// replayedBody reads a recorded body, after the time that it took to arrive.
type replayedBody struct {
	ctx    context.Context
	replay *replay
	body   body
	delay  time.Duration
	read   int
}

// Read implements io.Reader.
func (b *replayedBody) Read(p []byte) (int, error) {
	if b.delay > 0 {
		if err := sleep.For(b.ctx, b.delay); err != nil {
			return 0, err
		}
		b.delay = 0
	}
	switch n := copy(p, b.body.Data[b.read:]); {
	case n > 0 || len(p) == 0:
		b.read += n
		return n, nil
	case b.body.Err != fault{}:
		return 0, b.body.Err.error()
	case b.body.whole():
		return 0, io.EOF
	}
	b.replay.skip(skipUnread)
	return 0, io.ErrUnexpectedEOF
}

// Close implements io.Closer.
func (b *replayedBody) Close() error { return nil }
