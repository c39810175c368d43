package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

var errNotMember = errors.New("the node is not a member of a cluster yet")

// errUnavailable says that the manager runs, and cannot store an export now.
var errUnavailable = errors.New("status 503")

// permanentError is the error for a response that must not be retried.
type permanentError struct{ status int }

// Error returns the status.
func (e *permanentError) Error() string { return fmt.Sprintf("answered %d", e.status) }

// send delivers one export. wait is what the manager asked for before the next
// try.
//
// Source: OTLP specification, "OTLP/HTTP Response": 429, 502, 503 and 504 are retryable,
// all others are not. 401 is retried too, because the agent may enroll again.
func (r *Relay) send(ctx context.Context, e export) (wait time.Duration, err error) {
	rt, base := r.Manager()
	if rt == nil {
		return time.Second, errNotMember
	}
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+e.path, bytes.NewReader(e.body))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Content-Type", e.contentType)
	if e.encoding != "" {
		req.Header.Set("Content-Encoding", e.encoding)
	}
	if e.revision != "" {
		req.Header.Set(binnacle.HeaderRevision, e.revision)
	}
	if offset := r.clockOffsetOf(e); offset != "" {
		req.Header.Set(binnacle.HeaderClockOffset, offset)
	}
	if e.isApart {
		req.Header.Set(binnacle.HeaderSpanQueue, "1")
	}
	req.Header.Set("User-Agent", binnacle.ServiceGateway+"/"+binnacle.Version)
	// This header is not sent. It lets net/http retry if an idle connection closes just as
	// it is reused.
	req.Header["Idempotency-Key"] = nil
	asked := time.Now()
	resp, err := rt.RoundTrip(req)
	if err != nil {
		if r.Failed != nil {
			r.Failed()
		}
		return 0, fmt.Errorf("send telemetry to %s: %w", base, err)
	}
	defer resp.Body.Close()
	// A long poll bounds the manager's time only loosely, and this response closely.
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		r.NoteManagerTime(date, asked)
	}
	io.CopyN(io.Discard, resp.Body, 1<<20) //nolint:errcheck // only for reuse of the connection
	if e.path == metricsPath && resp.StatusCode < http.StatusInternalServerError {
		r.offer.Store(new(resp.Header.Get(sparse.HeaderOffer)))
	}
	switch resp.StatusCode {
	case http.StatusOK, http.StatusAccepted, http.StatusNoContent:
		return 0, nil
	case http.StatusServiceUnavailable:
		return retry.After(resp.Header, time.Minute), fmt.Errorf("send telemetry to %s: %w", base, errUnavailable)
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusGatewayTimeout, http.StatusUnauthorized:
		return retry.After(resp.Header, time.Minute), fmt.Errorf("send telemetry to %s: status %d", base, resp.StatusCode)
	}
	return 0, fmt.Errorf("send telemetry to %s: %w", base, &permanentError{resp.StatusCode})
}
