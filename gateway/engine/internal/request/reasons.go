package request

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// This file decides the reason of a request. Handlers that reject a request name their
// reason themselves, with fail. The errors of proxies must reach Lura unchanged, because
// it takes the response from them. So backends note their failures beside the error
// (failedcalls.go), and the endpoint judges its result in the light of those notes.

var (
	// ErrNothingSelected explains a response that its configuration has emptied.
	ErrNothingSelected = errors.New("target or allow matches nothing in the backend's response")
	errNoResponse      = errors.New("the proxy returned no response")
)

// Fail records why the request of c is not served in full. err may be nil.
func Fail(c *gin.Context, r reason.Reason, err error) {
	Of(c).Failure = &failure.Failure{Reason: r, Err: err}
}

// Conclusion returns the failure of a request whose handlers have returned, or the zero value.
func (t *Transfer) Conclusion(c *gin.Context) failure.Failure {
	status := t.Status()
	var f failure.Failure
	switch {
	case t.Failure != nil:
		f = *t.Failure
	case c.IsAborted() && len(c.Errors) > 0: // by a module's handler, or while rendering
		f.Err = c.Errors.Last().Err
		f.Reason = cmp.Or(t.all.ReasonOf(f.Err), reason.Internal)
		if status < http.StatusBadRequest && c.Request.Context().Err() != nil {
			f.Reason = reason.ClientGaveUp
		}
	}
	if f.Reason == "" || f.Reason == reason.Denied && status < http.StatusBadRequest { // such as a script's redirect
		return failure.Failure{Reason: failure.OfStatus(status)}
	}
	return f
}

// ScriptReason returns the reason for a status that a script has chosen.
func ScriptReason(status int) reason.Reason {
	if status >= http.StatusInternalServerError {
		return reason.ScriptError
	}
	return reason.Denied
}

// resultJudge finds the failure in the result of one endpoint's proxy.
type resultJudge struct {
	passes  bool // the client gets the status of the result
	selects bool // a backend has target or allow
	stub    bool // no backend has a host, so static data is all there is
}

func newResultJudge(e *config.EndpointConfig) resultJudge {
	return resultJudge{
		passes:  e.OutputEncoding == encoding.NOOP,
		selects: slices.ContainsFunc(e.Backend, func(b *config.Backend) bool { return b.Target != "" || len(b.AllowList) > 0 }),
		stub:    !slices.ContainsFunc(e.Backend, func(b *config.Backend) bool { return len(b.Host) > 0 }),
	}
}

// failureOf returns nil if the result serves the request in full.
func (j resultJudge) failureOf(ctx context.Context, t *Transfer, resp *proxy.Response, err error) *failure.Failure {
	switch {
	case resp == nil:
		return t.explain(cmp.Or(err, ctx.Err(), errNoResponse))
	case j.passes && resp.Metadata.StatusCode >= http.StatusBadRequest:
		status := resp.Metadata.StatusCode
		if call := t.findCall(func(c *failedCall) bool { return c.returned == nil }); call != nil {
			return &call.Failure
		}
		return &failure.Failure{Reason: ScriptReason(status), Err: fmt.Errorf("a script set the status %d", status)}
	case j.stub:
		return nil
	case err != nil || !resp.IsComplete:
		return t.missingPart(err)
	case j.selects && !j.passes && len(resp.Data) == 0:
		return &failure.Failure{Reason: reason.Incomplete, Err: ErrNothingSelected}
	}
	return nil
}

// missingPart explains a response that Lura calls incomplete. It returns nil if nothing
// was lost, because the configuration left out a backend on purpose.
func (t *Transfer) missingPart(err error) *failure.Failure {
	var cause *failure.Failure
	if err != nil {
		cause = t.explain(err)
	}
	if cause == nil || cause.Reason == reason.Denied { // return_error_details turns errors into data
		if call := t.findCall(func(c *failedCall) bool { return c.returned == nil }); call != nil {
			cause = &call.Failure
		}
	}
	switch {
	case cause == nil || cause.Reason == reason.Denied:
		return nil
	case cause.Reason == reason.ClientGaveUp, cause.Reason == reason.RateLimitShare:
		return cause
	}
	return &failure.Failure{Reason: reason.Incomplete, Backend: cause.Backend, Err: fmt.Errorf("%s: %w", cause.Reason.Describe().Text, cause.Err)}
}

// explain returns the failure behind an error of an endpoint's proxy. Of the errors of a
// merge, the first one counts that no rule asked for.
func (t *Transfer) explain(err error) *failure.Failure {
	if merged, ok := err.(mergeError); ok { //nolint:errorlint // as Lura does
		var f *failure.Failure
		for _, part := range merged.Errors() {
			if f = t.explain(part); f.Reason != reason.Denied {
				break
			}
		}
		return f
	}
	if f := t.UploadFailure(); f != nil {
		return f
	}
	if call := t.findCall(func(c *failedCall) bool { return errors.Is(err, c.returned) }); call != nil {
		return &call.Failure
	}
	if e, ok := err.(interface{ WithoutValues() error }); ok { // its own text quotes the body
		return &failure.Failure{Reason: t.all.ReasonOf(err), Err: e.WithoutValues()}
	}
	return &failure.Failure{Reason: cmp.Or(t.all.ReasonOf(err), failure.Of(err), reason.Internal), Err: err}
}

// UploadFailure returns why the request's body could not be read, or nil. No backend is
// to blame for that, whatever became of the error.
func (t *Transfer) UploadFailure() *failure.Failure {
	err := t.upload.Err()
	if err == nil {
		return nil
	}
	r := reason.BadRequest
	if refusalIn(err) != nil {
		r = failure.Of(err)
	} else if t.values.Err() != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		r = reason.ClientGaveUp
	}
	return &failure.Failure{Reason: r, Err: fmt.Errorf("read the request's body: %w", err)}
}

// mergeError is Lura's error for an endpoint with several backends.
type mergeError interface {
	error
	Errors() []error
}

// refusalIn returns the bound that caused err or one of the errors of a merge, or nil.
func refusalIn(err error) *budget.Error {
	if merged, ok := errors.AsType[mergeError](err); ok {
		err = errors.Join(merged.Errors()...)
	}
	refusal, _ := errors.AsType[*budget.Error](err)
	return refusal
}
