package otlp

import (
	"errors"
	"time"
)

// ErrUnauthenticated makes the response 401 or UNAUTHENTICATED. Any unclassified
// error from Identify has the same effect.
var ErrUnauthenticated = errors.New("the sender is not authenticated")

// ErrForbidden makes the response 403 or PERMISSION_DENIED, for a known sender that
// may not send.
var ErrForbidden = errors.New("the sender may not send telemetry")

// Retry marks err as temporary. The sender is asked to resend the batch after the
// given time (503 with Retry-After, or UNAVAILABLE with RetryInfo). Any error with a
// method RetryAfter() time.Duration has the same effect, so a store need not import
// this package.
func Retry(err error, after time.Duration) error { return &retryError{err, after} }

type retryError struct {
	error
	after time.Duration
}

func (e *retryError) Unwrap() error             { return e.error }
func (e *retryError) RetryAfter() time.Duration { return e.after }

// retryAfter returns how long to wait before a retry, at least a second, or 0
// where err is not retryable.
func retryAfter(err error) time.Duration {
	if r, ok := errors.AsType[interface {
		error
		RetryAfter() time.Duration
	}](err); ok {
		return max(r.RetryAfter(), time.Second)
	}
	return 0
}
