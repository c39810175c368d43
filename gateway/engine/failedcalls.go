package engine

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/reason"
)

// failedCall is the failure of one backend call. It does not change once it is noted.
type failedCall struct {
	failure.Failure
	returned error // nil if the call returned an error status as a response
	earlier  *failedCall
}

// note adds a failed call. The backends of a request call it concurrently.
func (t *transfer) note(c *failedCall) {
	for {
		if c.earlier = t.calls.Load(); t.calls.CompareAndSwap(c.earlier, c) {
			return
		}
	}
}

// findCall returns the earliest failed call that matches, or nil.
func (t *transfer) findCall(matches func(*failedCall) bool) (found *failedCall) {
	for c := t.calls.Load(); c != nil; c = c.earlier {
		if matches(c) {
			found = c
		}
	}
	return found
}

// callWatcher notes the failures of one backend.
type callWatcher struct {
	scope   *telemetry.Scope // nil when telemetry is off
	service string           // names a backend that is not called over HTTP
	shadow  bool             // its failures are not the request's
}

// notingFailures wraps the backends of next in a callWatcher.
func (b *builder) notingFailures(next proxy.BackendFactory) proxy.BackendFactory {
	return func(remote *config.Backend) proxy.Proxy {
		p := next(remote)
		w := &callWatcher{scope: b.scope, service: serviceName(remote), shadow: proxySetting(remote.ExtraConfig, "shadow") == true}
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			resp, err := p(ctx, r)
			if err != nil || resp != nil && (!resp.IsComplete || resp.Metadata.StatusCode >= http.StatusBadRequest) {
				w.failed(ctx, calledURL(ctx, remote, r.URL), resp, err)
			}
			return resp, err
		}
	}
}

// serviceName names the broker or service behind a backend. It returns "" for HTTP.
func serviceName(remote *config.Backend) string {
	switch {
	case hasBlock(remote.ExtraConfig, "backend/lambda"):
		return "lambda"
	case len(remote.Host) == 0:
	case hasBlock(remote.ExtraConfig, "backend/pubsub/publisher", "backend/pubsub/subscriber"):
		driver, _, _ := strings.Cut(remote.Host[0], ":")
		return driver
	case hasBlock(remote.ExtraConfig, "backend/amqp/producer", "backend/amqp/consumer"):
		if u, err := url.Parse(remote.Host[0]); err == nil {
			return cmp.Or(u.Host, u.Scheme)
		}
	}
	return ""
}

func (w *callWatcher) failed(ctx context.Context, to *url.URL, resp *proxy.Response, err error) {
	call := &failedCall{Failure: failure.Failure{Err: err}, returned: err}
	status := errorStatus(resp, err)
	switch {
	case status != 0: // the text of err may be the backend's body
		call.Reason, call.Err = reason.BackendStatus, backendStatusError(status)
	case err == nil:
		return
	default:
		call.Reason = w.reasonOf(err)
	}
	if blamesBackend(call.Reason) && to != nil { // a script can set an invalid URL
		if call.Backend = w.service; w.service == "" {
			call.Backend = telemetry.BackendName(to)
		}
		if w.counts(call.Reason, status) {
			w.scope.CountFailedCall(call.Backend, call.Reason)
		}
	}
	if t, ok := ctx.Value(transferKey{}).(*transfer); ok && !w.shadow {
		t.note(call)
	}
}

func (w *callWatcher) reasonOf(err error) reason.Reason {
	if r := moduleReason(err); r != "" {
		return r
	}
	if r := failure.Of(err); r != "" {
		return r
	}
	if w.service != "" {
		return reason.BackendStatus
	}
	if _, ok := errors.AsType[*url.Error](err); ok {
		return reason.ConnectionLost
	}
	return reason.Internal
}

// blamesBackend reports whether a call with that reason says something about its backend.
func blamesBackend(r reason.Reason) bool {
	switch r {
	case reason.ScriptError, reason.Overloaded, reason.Internal, reason.CredentialsUnavailable:
		return false
	}
	return r.Describe().Kind != reason.Rejected
}

// counts reports whether w counts a failure. The instrumented transport counts those that
// it can see, and only the request knows whether a call was canceled by its client.
func (w *callWatcher) counts(r reason.Reason, status int) bool {
	switch r {
	case reason.Undecodable, reason.ResponseTooLarge, reason.BreakerOpen:
		return true
	case reason.ClientGaveUp:
		return false
	}
	return w.service != "" || status != 0 && status < http.StatusBadRequest
}

// countAbandoned counts the calls that were still waiting when the client left.
func (t *transfer) countAbandoned(scope *telemetry.Scope) {
	for c := t.calls.Load(); c != nil; c = c.earlier {
		if c.Reason == reason.ClientGaveUp {
			scope.CountFailedCall(c.Backend, c.Reason)
		}
	}
}

// errorStatus returns the status of a backend's response if that status is the failure, or 0.
func errorStatus(resp *proxy.Response, err error) int {
	switch e := err.(type) { //nolint:errorlint // they are not wrapped
	case nil:
		if status := resp.Metadata.StatusCode; status >= http.StatusBadRequest {
			return status
		}
		for _, v := range resp.Data {
			if details, ok := v.(client.NamedHTTPResponseError); ok {
				return details.Code
			}
		}
	case refusedStatusError:
		return e.status
	case client.HTTPResponseError:
		return e.Code
	}
	return 0
}

// refusedStatusError adds the status to Lura's error about it, and keeps its text.
type refusedStatusError struct {
	*client.ErrInvalidStatus
	status int
}

// backendStatusError is what spans say about a backend's status.
type backendStatusError int

func (e backendStatusError) Error() string {
	text := "the backend responded with status " + strconv.Itoa(int(e))
	if e < http.StatusBadRequest {
		text += "; only 200 and 201 are decoded, so use the no-op encoding for other statuses"
	}
	return text
}
