package request

import (
	"context"
	"crypto/sha256"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// An open WebSocket stays subject to its checks. Its credentials are looked up at each
// revocation. After a swap its handshake is rechecked: it takes the request path of the new
// generation once more, passes all limits, and stops short of the backend. So every check
// applies to open WebSockets without knowing of them.

// MaxKeptHandshake bounds the bytes of URL and header that a WebSocket holds for rechecks.
const MaxKeptHandshake = 32 << 10

// A Handshake is one pass of a WebSocket's request through the checks. Its methods take nil
// for any other request.
type Handshake struct {
	// request is as the client sent it, or nil if that is too large to keep.
	request *http.Request
	// At is when it arrived. Rechecks judge credentials as of then, because expiry closes nothing.
	At time.Time
	// Generation identifies the one that it passed, without holding its memory.
	Generation context.Context
	// checks is the hash of the settings that it passed.
	checks [sha256.Size]byte
	// Credentials are those that Authenticated has noted.
	Credentials []any

	// These are set only during a recheck.
	earlier *Handshake
	verdict verdict
}

type verdict int

const (
	// unchanged means that the earlier handshake stands: its checks are the same, or its path
	// leads nowhere.
	unchanged verdict = iota
	refusedNow
	passedNow
)

// LastHandshake holds the handshake by which a WebSocket is open.
type LastHandshake = atomic.Pointer[Handshake]

type recheckKey struct{}

// handshakeOf returns the handshake of a request that no handler has changed yet, or nil.
func handshakeOf(r *http.Request) *Handshake {
	if r.Header["Upgrade"] == nil {
		return nil
	}
	if h, ok := r.Context().Value(recheckKey{}).(*Handshake); ok {
		return h
	}
	h, size := &Handshake{At: time.Now()}, len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(value) + 32 // with their string headers
		}
	}
	if size <= MaxKeptHandshake {
		h.request = r.Clone(context.Background())
		h.request.Body = http.NoBody
	}
	return h
}

// IsRecheck reports whether h repeats an earlier handshake.
func (h *Handshake) IsRecheck() bool { return h != nil && h.earlier != nil }

// IsRecheck reports whether a request is a recheck, which no limit may count.
func IsRecheck(c *gin.Context) bool {
	t, ok := c.Writer.(*Transfer)
	return ok && t.Handshake.IsRecheck()
}

// Time returns the time at which credentials must be valid.
func (h *Handshake) Time() time.Time {
	if h == nil {
		return time.Now()
	}
	return h.At
}

// conclude notes why the request has failed. A missing endpoint or host is no check.
func (h *Handshake) conclude(why reason.Reason) {
	if h.IsRecheck() && h.verdict == refusedNow && (why == reason.NoRoute || why == reason.DNS) {
		h.verdict = unchanged
	}
}

// discardedResponse takes the response to a recheck.
type discardedResponse http.Header

func (w discardedResponse) Header() http.Header { return http.Header(w) }

func (discardedResponse) Write(p []byte) (int, error) { return len(p), nil }

func (discardedResponse) WriteHeader(int) {}

func (discardedResponse) Flush() {}

// IsProbe reports whether a request is a probe of the node.
func IsProbe(c *gin.Context) bool { return c.Request.RemoteAddr == ProbeAddr }

// ProbeAddr is the remote address of the node's own probes.
const ProbeAddr = "127.0.0.1:0"

// Compare notes the hash of the checks that h meets, and reports whether that ends a recheck,
// because they have not changed.
func (h *Handshake) Compare(checks [sha256.Size]byte) (same bool) {
	h.checks = checks
	if same = h.IsRecheck() && h.earlier.checks == checks; same {
		h.verdict = unchanged
	}
	return same
}

// Pass ends a recheck that has come through all checks.
func (h *Handshake) Pass() { h.verdict = passedNow }

// Recheck reports whether entry, a handler of generation, admits the client of h. It returns the
// handshake that stands from now on.
func (h *Handshake) Recheck(generation context.Context, entry http.Handler) (_ *Handshake, ok bool) {
	if h.request == nil {
		return h, false
	}
	next := &Handshake{request: h.request, At: h.At, earlier: h, verdict: refusedNow} // unless a handler says otherwise
	entry.ServeHTTP(discardedResponse{}, h.request.Clone(context.WithValue(generation, recheckKey{}, next)))
	ok = next.verdict != refusedNow
	if next.verdict != passedNow {
		*next = *h
	}
	next.Generation, next.earlier = generation, nil
	return next, ok
}
