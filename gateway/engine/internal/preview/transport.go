package preview

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
)

// observer follows one request: a recording in the worker, or a replay beside the candidate.
type observer interface {
	roundTrip(b Backend, next http.RoundTripper, req *http.Request) (*http.Response, error)
	conclude(Outcome)
	skip(cause string)
}

type observerKey struct{}

var errNotSent = errors.New("a preview does not send this call")

// Transport is the outermost transport of a backend. It records the calls of sampled requests,
// and answers those of replayed ones.
type Transport struct {
	Backend Backend
	Next    http.RoundTripper
	// Observed, unless nil, is false while no request is sampled or replayed.
	Observed *atomic.Bool
	// Isolated refuses all calls that are not part of a replay.
	Isolated bool
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.Observed == nil || t.Observed.Load() {
		if o, ok := req.Context().Value(observerKey{}).(observer); ok {
			return o.roundTrip(t.Backend, t.Next, req)
		}
	}
	if t.Isolated {
		closeBody(req)
		return nil, errNotSent
	}
	return t.Next.RoundTrip(req)
}

func closeBody(req *http.Request) {
	if req.Body != nil {
		req.Body.Close()
	}
}

// Conclude notes the outcome of the request of ctx, if that is sampled or replayed.
func Conclude(ctx context.Context, o Outcome) {
	if observer, ok := ctx.Value(observerKey{}).(observer); ok {
		observer.conclude(o)
	}
}

// Skip says why the request of ctx cannot be compared. cause must hold no values.
func Skip(ctx context.Context, cause string) {
	if observer, ok := ctx.Value(observerKey{}).(observer); ok {
		observer.skip(cause)
	}
}
