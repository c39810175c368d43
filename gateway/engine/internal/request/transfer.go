// Package request holds what the engine and its modules know about one request: its bodies and their
// memory, its failed calls, the reason of its failure, and who is calling.
package request

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/engine/direct"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/hopbyhop"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wsproxy"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
)

const (
	// ClientSilence is how long a client may stall a body after its endpoint's timeout.
	ClientSilence = time.Minute
	// pacedBytes is what a client must read of a response in each ClientSilence.
	pacedBytes = 256 << 10
)

// The error.type of requests whose bodies fail.
const (
	errorTypeTooLarge   = "body_too_large"
	errorTypeNoMemory   = "body_memory_exhausted"
	errorTypeIncomplete = "incomplete_body"
	errorTypeTimeout    = "timeout"
)

// Transfer follows the bodies of one request: the memory that they hold, and whether
// they arrive whole. Handlers find it as gin's writer, and proxies in their context.
// Shadows outlive the handler, and may use only upload, ParamTypes and ClientHeader.
type Transfer struct {
	gin.ResponseWriter
	all      *Transfers
	account  budget.Account
	values   transferValues
	upload   *Upload          // nil if the request has no body
	Session  *wsproxy.Session // nil unless the request opens a WebSocket
	ClientIP string           // as Lura has computed it, or empty

	Handshake *Handshake // nil unless the request asks for an upgrade

	// Consumer is the verified caller, as module consumer names it, or "". A request that is refused
	// after its caller was verified has one too.
	Consumer    string
	credentials []Credential
	room        [2]Credential // for credentials, so that they take no allocation

	// ParamTypes has the types of the claims that have become parameters, and of empty parameters of the path.
	ParamTypes urlpattern.Types
	// ClientHeader has the headers as they arrived. It is nil unless a script or a modifier can add any.
	ClientHeader http.Header

	Failure *failure.Failure // nil while nothing has failed; only handlers use it
	calls   atomic.Pointer[failedCall]
	moves   atomic.Pointer[movedCall]

	decoded   bool          // the response is rendered from values
	writeBy   time.Time     // the write deadline that pace or the server has set
	refusal   *budget.Error // of a backend's response, if that fails the request
	truncated bool          // the response's body could not be read to its end
	failed    bool          // truncated, and not because the client left
}

// transferValues adds a transfer and its account to the values of a request.
type transferValues struct {
	context.Context
	t *Transfer
}

type transferKey struct{}

// Value implements context.Context.
func (v *transferValues) Value(key any) any {
	switch key.(type) {
	case transferKey:
		return v.t
	case budget.Key:
		return &v.t.account
	case direct.ShortBodyKey:
		return v.t.upload != nil && v.t.upload.short
	}
	return v.Context.Value(key)
}

// Of returns the transfer of a handler's request.
func Of(c *gin.Context) *Transfer { return c.Writer.(*Transfer) }

// From returns the transfer of a proxy's request, or nil for the message of an agent.
func From(ctx context.Context) *Transfer {
	t, _ := ctx.Value(transferKey{}).(*Transfer)
	return t
}

// Transfers begins and ends the transfers of one generation.
type Transfers struct {
	Pool *budget.Pool
	// WriteTimeout is the server's. Without one, responses are paced.
	WriteTimeout time.Duration
	// Scope is nil when telemetry is off.
	Scope *telemetry.Scope
	// Mask masks the errors of calls.
	Mask redact.Masker
	// ReasonOf returns the reason for an error of Lura or a module, or "".
	ReasonOf func(error) reason.Reason
	// Concluded gets the outcome of each request.
	Concluded func(ctx context.Context, status int, f failure.Failure)
}

// Serve is the outermost handler of the router, so that the access log has its
// line before a response is aborted.
func (all *Transfers) Serve(c *gin.Context) {
	t := &Transfer{ResponseWriter: c.Writer, all: all, Handshake: handshakeOf(c.Request)}
	t.account.Pool, t.values = all.Pool, transferValues{c.Request.Context(), t}
	t.credentials = t.room[:0]
	defer t.account.Close()
	c.Writer = t
	// Any later, a client could name the headers that the gateway adds, such as claims.
	hopbyhop.RemoveNamed(c.Request.Header)
	if all.WriteTimeout > 0 {
		t.writeBy = time.Now().Add(all.WriteTimeout)
	}
	c.Next()
	if all.WriteTimeout > 0 {
		t.noteWriteTimeout(c.Request)
	}
	if t.Consumer != "" {
		telemetry.SetConsumer(t, t.Consumer)
	}
	f := t.Conclusion(c)
	t.Handshake.conclude(f.Reason)
	all.Concluded(c.Request.Context(), t.Status(), f)
	if f.Reason != "" {
		telemetry.SetFailure(t, f)
		switch f.Reason {
		case reason.ClientGaveUp:
			t.countAbandoned(all.Scope)
		case reason.RateLimitShare: // the manager chose the share, so gates must not count it as an error
			telemetry.SetErrorType(t, binnacle.ErrorTypeLimit)
		}
	}
	if t.truncated {
		t.abort(c.Request)
	}
}

// Unwrap serves http.ResponseController.
func (t *Transfer) Unwrap() http.ResponseWriter { return t.ResponseWriter }

// Account serves the scripts that run among the handlers.
func (t *Transfer) Account() *budget.Account { return &t.account }

// Status is what the access log shows.
func (t *Transfer) Status() int {
	if t.failed {
		return http.StatusBadGateway
	}
	return t.ResponseWriter.Status()
}

// WriteHeader gives a refused body its status, whatever a module made of the error.
func (t *Transfer) WriteHeader(status int) {
	if refusal := cmp.Or(t.upload.Refusal(), t.refusal); refusal != nil && !t.Written() {
		errorType := errorTypeTooLarge
		if status = refusal.Status; status == http.StatusServiceUnavailable {
			errorType = errorTypeNoMemory
			t.Header().Set("Retry-After", "1")
		}
		telemetry.SetErrorType(t, errorType)
		if t.upload.Err() != nil && t.upload.request.ProtoMajor == 1 {
			t.Header().Set("Connection", "close") // or the server waits for more of the body
		}
	}
	t.ResponseWriter.WriteHeader(status)
}

// Write keeps a client that does not read from holding memory for ever, or more than its response.
func (t *Transfer) Write(p []byte) (written int, err error) {
	if t.decoded && len(p) >= pacedBytes && t.Size() <= 0 { // p is all of it, and the values are garbage
		t.account.Keep(2 * int64(cap(p)))
	}
	if t.all.WriteTimeout != 0 || int64(t.Size()+len(p))+t.account.Held() < pacedBytes {
		return t.ResponseWriter.Write(p)
	}
	for {
		t.pace()
		n, err := t.ResponseWriter.Write(p[written:min(written+pacedBytes, len(p))])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
	}
}

// WriteString implements io.StringWriter.
func (t *Transfer) WriteString(s string) (int, error) { return t.Write([]byte(s)) }

func (t *Transfer) pace() {
	if time.Until(t.writeBy) < ClientSilence {
		t.writeBy = time.Now().Add(max(0, time.Until(t.account.Deadline)) + ClientSilence + time.Second)
		_ = http.NewResponseController(t).SetWriteDeadline(t.writeBy) // not every writer has one
	}
}

// Truncate notes that the response cannot be completed, because reading it from a backend
// has failed.
func (t *Transfer) Truncate(backend string, err error) {
	t.truncated = true
	f := &failure.Failure{Reason: reason.Truncated, Backend: backend, Err: fmt.Errorf("read the response's body: %w", err)}
	errorType := errorTypeIncomplete
	if !time.Now().Before(t.account.Deadline) {
		errorType, f.Reason = errorTypeTimeout, reason.BackendTimeout
	} else if t.values.Err() != nil { // the client has left
		return
	}
	t.failed, t.Failure = true, f
	telemetry.SetAborted(t, errorType)
}

var errWriteTimeout = errors.New("write_timeout has cut the response")

// noteWriteTimeout fails a response that has outlasted the server's deadline. The server cancels its
// request, so it would pass for one whose client has left.
func (t *Transfer) noteWriteTimeout(r *http.Request) {
	// The server's time begins a moment before the handler's.
	const headStart = 10 * time.Millisecond

	left := time.Until(t.writeBy)
	isCut := left <= 0 || left < headStart && r.Context().Err() != nil
	hasDeadline := t.Handshake == nil && r.Context().Value(http.ServerContextKey) != nil
	hasOtherCause := t.Failure != nil && t.Failure.Reason != reason.ClientGaveUp
	if isCut && hasDeadline && !hasOtherCause {
		t.truncated, t.failed = true, true
		t.Failure = &failure.Failure{Reason: reason.Truncated, Err: errWriteTimeout}
		telemetry.SetAborted(t, errorTypeIncomplete)
	}
}

// abort sends what has arrived, and then ends the response so that the client sees a failure.
func (t *Transfer) abort(r *http.Request) {
	t.Flush()
	// In HTTP/1.0, which nginx speaks by default, closing marks the end of a body.
	if c, ok := r.Context().Value(ConnKey{}).(Conn); ok && !r.ProtoAtLeast(1, 1) {
		_ = c.SetLinger(0) // fails on a closed connection only
		c.Close()
	}
	if r.Context().Value(http.ServerContextKey) != nil { // only a server recovers from this
		panic(http.ErrAbortHandler)
	}
}

// Detached gives p a context whose values are those of the request, and not
// gin's. gin uses its context again for the next request, while things that
// read values live on: a dial that the transport began, the slower ones of
// concurrent calls, shadows. They would read another request's trace.
func Detached(p proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if c, ok := ctx.Value(gin.ContextKey).(*gin.Context); ok {
			t := Of(c)
			t.values.Context = c.Request.Context()
			return p(telemetry.Detach(ctx, &t.values, t), r)
		}
		return p(telemetry.Detach(ctx, context.Background(), nil), r)
	}
}

// WithoutPort returns the address in 203.0.113.7:80, [2001:db8::7]:80 or [2001:db8::7], or else hop.
func WithoutPort(hop string) string {
	withPort := hop
	if strings.HasSuffix(hop, "]") {
		withPort += ":0"
	}
	if a, err := netip.ParseAddrPort(withPort); err == nil {
		return a.Addr().String()
	}
	return hop
}
