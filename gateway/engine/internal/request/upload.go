package request

import (
	"context"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/direct"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/hopbyhop"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// Upload is the body of a client's request on its way to a backend.
//
// Three parties hold such a body: the transport, which reads on after the
// backend's header has come and drops the answer if it cannot; Lura, which
// closes the body as soon as that header is there; and the HTTP server, which
// reads and closes what is left when the answer to the client begins. So an
// Upload stays at its end once it is there, and closing it does nothing: the
// server closes the body itself when the request is over.
//
// Whoever reads an upload is taken to hold it in memory, and is charged for it,
// unless it was handed to a transport (see sending).
//
// It has one reader at a time.
type Upload struct {
	body  io.Reader
	rules *UploadRules
	held  budget.Reader // reads body
	short bool          // the body has arrived, and package direct can send it
	// request is the client's with the upload as its body. The server must find its
	// own body in the original.
	request http.Request

	size                   atomic.Int64          // read so far
	err                    atomic.Pointer[error] // final; never io.EOF
	streamed, begun, ended atomic.Bool
	cutting                sync.WaitGroup // who ends a Read when time is up
}

// Receiving returns a handler that makes the request's body an upload under rules.
// It runs for the service and again for the endpoint. Only the endpoint refuses a
// declared length, so that telemetry has its route.
func Receiving(rules *UploadRules, routed bool) gin.HandlerFunc {
	return func(c *gin.Context) {
		r, t := c.Request, Of(c)
		if r.ProtoMajor == 2 && r.ContentLength == 0 && !routed {
			r.Body = http.NoBody // as in HTTP/1
		}
		if r.Body == nil || r.Body == http.NoBody {
			return
		}
		if rules.Timeout > 0 && WaitsForBody(r) && (t.upload == nil || !t.upload.ended.Load()) {
			_ = http.NewResponseController(t).SetReadDeadline(time.Now().Add(rules.Timeout)) // not every writer has one
		}
		u, ok := r.Body.(*Upload)
		if !ok { // also if the service's script has replaced the upload
			u = &Upload{body: r.Body, request: *r, held: budget.Reader{Body: r.Body, Length: r.ContentLength, Account: &t.account}}
			u.short = !routed && r.ContentLength <= direct.MaxBodyBytes && bodyHasArrived(r)
			u.request.Body, c.Request, t.upload = u, &u.request, u
		}
		u.rules, u.held.Rule = rules, &rules.Held
		if routed && r.ContentLength > rules.Payload.MaxBytes {
			_ = c.Error(u.fail(rules.Payload.TooLarge())) // it returns what it was given
			t.Failure = t.UploadFailure()
			c.Status(rules.Payload.Status)
			c.Abort()
		}
	}
}

// UploadOf returns the upload of a proxy's context, or nil.
func UploadOf(ctx context.Context) *Upload {
	if t, ok := ctx.Value(transferKey{}).(*Transfer); ok {
		return t.upload
	}
	return nil
}

// Sending lifts the memory bounds from an upload that goes straight to a transport. It
// fails if req may have only a part of the upload.
func Sending(ctx context.Context, req *http.Request) error {
	if u, ok := req.Body.(*Upload); ok {
		u.streamed.Store(true)
	}
	return UploadOf(ctx).Err()
}

// Read reads on until the first error, which it then repeats.
func (u *Upload) Read(p []byte) (n int, err error) {
	if u.ended.Load() {
		return 0, io.EOF
	}
	if err := u.Err(); err != nil {
		return 0, err
	}
	u.begun.Store(true)
	if u.streamed.Load() {
		n, err = u.body.Read(p)
	} else {
		n, err = u.held.Read(p)
	}
	switch {
	case u.size.Add(int64(n)) > u.rules.Payload.MaxBytes:
		return 0, u.fail(u.rules.Payload.TooLarge())
	case err == io.EOF:
		u.ended.Store(true)
	case err != nil:
		return n, u.fail(err)
	}
	return n, err
}

func (u *Upload) fail(err error) error {
	u.err.Store(&err)
	return err
}

// Err returns why the body could not be read, or nil. u may be nil.
func (u *Upload) Err() error {
	if u == nil || u.err.Load() == nil {
		return nil
	}
	return *u.err.Load()
}

// Refusal returns the bound that the body ran into, or nil. u may be nil.
func (u *Upload) Refusal() *budget.Error { return refusalIn(u.Err()) }

// Close does nothing.
func (u *Upload) Close() error { return nil }

// underWay reports whether reading the body has begun and not ended.
func (u *Upload) underWay() bool { return u.begun.Load() && !u.ended.Load() }

// Forwarding connects an endpoint's proxy to the transfer of each request.
func Forwarding(e *config.EndpointConfig, p proxy.Proxy) proxy.Proxy {
	judge, listed := newResultJudge(e), listedHopHeaders(e)
	forwardsAll := slices.Contains(e.HeadersToPass, "*")
	return func(ctx context.Context, r *proxy.Request) (resp *proxy.Response, err error) {
		c := ctx.Value(gin.ContextKey).(*gin.Context)
		t := Of(c)
		t.account.Deadline, _ = ctx.Deadline()
		if ip := r.Headers["X-Forwarded-For"]; len(ip) == 1 {
			t.ClientIP = ip[0]
		}
		if len(e.HeadersToPass) > 0 {
			hopbyhop.RemoveStandard(r.Headers, listed)
		}
		if forwardsAll {
			maps.DeleteFunc(r.Headers, imitatesForwarded)
		}
		if t.upload == nil {
			resp, err = p(ctx, r)
		} else {
			resp, err = t.upload.pass(ctx, c, p, r)
		}
		if refusal := t.upload.Refusal(); refusal != nil {
			t.Failure = t.UploadFailure()
			return nil, refusal // static data must not hide it
		}
		t.Failure = judge.failureOf(ctx, t, resp, err)
		if resp == nil {
			t.refusal = refusalIn(err)
		}
		t.decoded = resp != nil && resp.Io == nil
		return resp, err
	}
}

// imitatesForwarded reports whether a header is another spelling of one that Lura sets.
func imitatesForwarded(name string, _ []string) bool {
	imitates := func(own string) bool { return name != own && spelling.SameHeader(name, own) }
	return imitates("X-Forwarded-For") || imitates("X-Forwarded-Host")
}

// listedHopHeaders returns the hop-by-hop headers that the input_headers of e or its backends name.
func listedHopHeaders(e *config.EndpointConfig) (listed []string) {
	names := e.HeadersToPass
	for _, remote := range e.Backend {
		names = slices.Concat(names, remote.HeadersToPass)
	}
	for _, name := range names {
		if name = http.CanonicalHeaderKey(name); hopbyhop.IsStandard(name) {
			listed = append(listed, name)
		}
	}
	return listed
}

// pass calls p, which reads the upload.
//
// An answer can begin while the body is still on its way: the backend does not
// want all of it, or sends while it receives, or time is up. The server would
// then take the rest from under the transport, unless the connection ends with
// the answer. HTTP/2 has no such trouble.
func (u *Upload) pass(ctx context.Context, c *gin.Context, p proxy.Proxy, r *proxy.Request) (*proxy.Response, error) {
	var stop func() bool
	if !u.short { // reading a short body never waits
		u.cutting.Add(1)
		stop = context.AfterFunc(ctx, func() {
			defer u.cutting.Done()
			if u.underWay() && ctx.Err() == context.DeadlineExceeded {
				// The transport does not return before its Read does. Without
				// deadlines it waits for the client.
				_ = http.NewResponseController(c.Writer).SetReadDeadline(time.Unix(1, 0))
			}
		})
	}
	resp, err := p(ctx, r)
	if stop != nil && !stop() {
		u.cutting.Wait()
	}
	if ctx.Err() == context.DeadlineExceeded {
		telemetry.SetTimedOut(c.Writer)
	}
	// A streamed response can arrive before the transport's first Read.
	pending := resp != nil && resp.Io != nil && !u.ended.Load()
	if (pending || u.underWay()) && c.Request.ProtoMajor == 1 {
		c.Header("Connection", "close")
	}
	return resp, err
}

// UploadRules bound the request bodies of the service or of one endpoint.
type UploadRules struct {
	Payload budget.Rule   // for all bodies
	Held    budget.Rule   // for those that are not streamed
	Timeout time.Duration // for the whole body; zero leaves it to read_timeout
}

// WaitsForBody reports whether a body of r may still be on its way. An HTTP/1 server waits
// for it even if no handler reads it.
func WaitsForBody(r *http.Request) bool { return r.ContentLength != 0 && !bodyHasArrived(r) }

// ConnKey is the context key of a request's Conn. Only the engine's own server sets it.
type ConnKey struct{}

// Conn is a client's connection.
type Conn interface {
	// Early returns the number of bytes that were read along with the header, after its end.
	Early() int
	SetLinger(seconds int) error
	Close() error
}

// bodyHasArrived reports whether the server holds the whole body of r in its buffer. It can
// tell only for unencrypted HTTP/1.
func bodyHasArrived(r *http.Request) bool {
	c, ok := r.Context().Value(ConnKey{}).(Conn)
	return ok && r.TLS == nil && r.ProtoMajor == 1 && r.ContentLength > 0 && int64(c.Early()) >= r.ContentLength
}

// Short reports whether the body has arrived, and package direct can send it.
func (u *Upload) Short() bool { return u.short }

// Size returns the number of bytes that were read so far.
func (u *Upload) Size() int64 { return u.size.Load() }

// KeepText refunds what the body has cost beyond its text.
func (u *Upload) KeepText() { u.held.KeepText() }
