package hostpool

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"sync"
	"time"
)

var errWithdrawn = errors.New("the request was moved to another backend host")

// attempt sends a request to one host. It knows whether the host can have received any of
// it, and ends early while there is time to try another one.
type attempt struct {
	connectTimeout, responseTimeout time.Duration // 0 is none
	body                            io.Reader     // may be nil

	trace  httptrace.ClientTrace
	cancel context.CancelCauseFunc

	mu         sync.Mutex // guards what follows
	connecting bool       // it waits for a connection, or has not got one
	bodyBegun  bool
	bodyEnded  bool
	bodyFailed bool
	returned   bool // the transport has returned
	expired    error
	timer      *time.Timer // of connectTimeout
}

// send passes req to next, with a.body as its body. The context of the attempt ends with that
// of req, because the response's body needs it.
func (a *attempt) send(next http.RoundTripper, req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	if a.connectTimeout > 0 || a.responseTimeout > 0 {
		ctx, a.cancel = context.WithCancelCause(ctx)
	}
	a.trace.GetConn, a.trace.GotConn = a.getConn, a.gotConn
	req = req.WithContext(httptrace.WithClientTrace(ctx, &a.trace))
	if a.body != nil {
		req.Body = a
	}
	if a.responseTimeout > 0 {
		defer time.AfterFunc(a.responseTimeout, func() { a.expire(false) }).Stop()
	}
	resp, err := next.RoundTrip(req)

	a.mu.Lock()
	a.returned = true
	if err == nil {
		a.connecting = false
	}
	a.stopTimerLocked()
	expired := a.expired
	a.mu.Unlock()
	if expired == nil {
		return resp, err
	}
	if err == nil {
		resp.Body.Close()
	}
	return nil, expired
}

// getConn is called again if a transport finds an idle connection closed, and has decided
// that the request is safe to send on another.
func (a *attempt) getConn(string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.connecting = true
	if a.connectTimeout > 0 && a.timer == nil {
		a.timer = time.AfterFunc(a.connectTimeout, func() { a.expire(true) })
	}
}

func (a *attempt) gotConn(info httptrace.GotConnInfo) {
	a.mu.Lock()
	late := a.expired != nil
	if !late {
		a.connecting = false
		a.stopTimerLocked()
	}
	a.mu.Unlock()
	// Nothing must be written once the attempt has expired. HTTP/2 checks the context first,
	// and shares its connection with other requests.
	if c, ok := info.Conn.(*tls.Conn); late && (!ok || c.ConnectionState().NegotiatedProtocol != "h2") {
		info.Conn.Close()
	}
}

func (a *attempt) stopTimerLocked() {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
}

func (a *attempt) expire(connect bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.returned, a.expired != nil, connect && !a.connecting:
		return
	case connect:
		a.expired = fmt.Errorf("no connection within %v: %w", a.connectTimeout.Round(time.Millisecond), os.ErrDeadlineExceeded)
	default:
		a.expired = fmt.Errorf("no response within %v: %w", a.responseTimeout, os.ErrDeadlineExceeded)
	}
	a.cancel(a.expired)
}

// unsent reports whether a failed attempt has ended without a connection, and left the body untouched.
func (a *attempt) unsent() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.connecting && !a.bodyBegun
}

// waitedForClient reports whether the body has failed, or had not arrived when time was up.
func (a *attempt) waitedForClient(timedOut bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.bodyFailed || timedOut && a.bodyBegun && !a.bodyEnded
}

// Read serves the body to the transport, unless it now belongs to the next attempt.
func (a *attempt) Read(p []byte) (int, error) {
	a.mu.Lock()
	withdrawn := a.connecting && !a.bodyBegun && (a.returned || a.expired != nil)
	a.bodyBegun = !withdrawn
	a.mu.Unlock()
	if withdrawn {
		return 0, errWithdrawn
	}
	n, err := a.body.Read(p)
	if err != nil {
		a.mu.Lock()
		a.bodyEnded, a.bodyFailed = true, err != io.EOF
		a.mu.Unlock()
	}
	return n, err
}

// Close leaves the body open for the next attempt.
func (a *attempt) Close() error { return nil }
