// Package failure finds the reason for an error. It knows the errors of networks and
// bodies, and those that the engine's packages have marked. The engine adds the errors of
// Lura and its modules.
package failure

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Failure says why a request was not served in full. The zero value means that it was.
type Failure struct {
	Reason reason.Reason
	// Err may be nil. Its text may hold secrets, and must be masked before it is shown.
	Err error
	// Backend is the host:port to blame, if there is one.
	Backend string
}

// Mark returns err with a reason, and with the same text. It leaves an error with a
// status as it is, because Lura would not find the status of a wrapped one.
func Mark(r reason.Reason, err error) error {
	if _, ok := err.(interface{ StatusCode() int }); ok {
		return err
	}
	return &marked{r, err}
}

type marked struct {
	reason reason.Reason
	err    error
}

func (m *marked) Error() string { return m.err.Error() }
func (m *marked) Unwrap() error { return m.err }

// Of returns the reason for err, or "" if it does not know the error.
func Of(err error) reason.Reason {
	if errors.Is(err, context.Canceled) {
		return reason.ClientGaveUp
	}
	if m, ok := errors.AsType[*marked](err); ok {
		return m.reason
	}
	if refusal, ok := errors.AsType[*budget.Error](err); ok {
		switch refusal.Status {
		case http.StatusRequestEntityTooLarge:
			return reason.RequestTooLarge
		case http.StatusServiceUnavailable:
			return reason.Overloaded
		}
		return reason.ResponseTooLarge
	}
	return ofNetwork(err)
}

func ofNetwork(err error) reason.Reason {
	op, isOp := errors.AsType[*net.OpError](err)
	switch {
	case has[*net.DNSError](err), has[*net.AddrError](err): // the name has no usable address
		return reason.DNS
	case isTimeout(err):
		return reason.BackendTimeout
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return reason.Overloaded
	case isOp && (op.Op == "dial" || op.Op == "proxyconnect"):
		return reason.ConnectionRefused
	case isExpired(err):
		return reason.CertificateExpired
	case has[tls.RecordHeaderError](err), errors.Is(err, http.ErrSchemeMismatch), hasTLSPrefix(err):
		return reason.TLS
	case isOp, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return reason.ConnectionLost
	}
	return ""
}

func has[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

func isTimeout(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout() || errors.Is(err, context.DeadlineExceeded)
}

// isExpired covers the peer's certificate, and the peer's alert about ours.
func isExpired(err error) bool {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		return invalid.Reason == x509.Expired
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" && op.Err.Error() == "tls: expired certificate"
}

// hasTLSPrefix recognizes the errors of crypto/tls, of which most have no exported type.
func hasTLSPrefix(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if strings.HasPrefix(err.Error(), "tls: ") {
			return true
		}
	}
	return false
}

// OfBody returns the reason for an error that came while a response's body was read.
func OfBody(err error) reason.Reason {
	if r := Of(err); r != "" && r != reason.ConnectionLost && r != reason.TLS {
		return r
	}
	return reason.Truncated
}

// OfStatus is the fallback for a response for which nobody gave a reason. It returns ""
// below 400.
func OfStatus(status int) reason.Reason {
	switch {
	case status < http.StatusBadRequest:
		return ""
	case status >= http.StatusInternalServerError:
		return reason.Internal
	case status == http.StatusBadRequest:
		return reason.BadRequest
	}
	return reason.Denied
}
