package forward

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/binnacle-project/binnacle/internal/report/reply"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

const (
	requestTimeout = 30 * time.Second
	// maxAnswer limits the bytes read from a response.
	//
	// Source: OTLP specification, clients must bound it, 4 MiB suggested.
	maxAnswer = 4 << 20
)

// remote is the engine that is forwarded to.
type remote struct {
	Target
	client *http.Client
}

// newClient follows only redirects that repeat the POST. After
// any other, the 200 of a login page would count as delivery. Once a redirect
// has left the engine, the request goes on without the operator's headers.
func newClient() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = maxInFlight
	return &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: func(req *http.Request, via []*http.Request) error {
		if req.Method != http.MethodPost || len(via) >= 10 {
			return http.ErrUseLastResponse
		}
		foreign := func(r *http.Request) bool { return !sameEngine(via[0].URL, r.URL) }
		if foreign(req) || slices.ContainsFunc(via, foreign) {
			maps.DeleteFunc(req.Header, func(name string, _ []string) bool { return !reserved[name] })
		}
		return nil
	}}
}

// sameEngine reports whether a redirect keeps the scheme, host and port, or goes
// from http to https on the same host.
func sameEngine(from, to *url.URL) bool {
	if !strings.EqualFold(from.Hostname(), to.Hostname()) {
		return false
	}
	if from.Scheme != to.Scheme {
		return to.Scheme == "https"
	}
	usual := "80"
	if to.Scheme == "https" {
		usual = "443"
	}
	return cmp.Or(from.Port(), usual) == cmp.Or(to.Port(), usual)
}

// verdict classifies the remote's response.
type verdict uint8

const (
	accepted       verdict = iota // stored, except for answer.rejected
	permanentError                // not retried
	retryLater                    // retried
	denied                        // retried, but an operator has to act first
	serverError                   // retried a limited number of times
	retrySmaller                  // retried, perhaps in smaller parts
)

// answer is the outcome of sending a request.
type answer struct {
	verdict  verdict
	rejected int           // items refused in a partial success
	message  string        // why
	wait     time.Duration // at least so long until the request is sent again
	err      error
}

// post sends one request.
func (m remote) post(ctx context.Context, s signal, body []byte) answer {
	address := strings.TrimSuffix(m.URL, "/") + "/v1/" + s.String()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return answer{verdict: permanentError, err: err}
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("Content-Encoding", "gzip")
	if err := m.Authorize(req.Header); err != nil {
		return answer{verdict: denied, err: err}
	}
	resp, err := m.client.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // the URL may hold credentials
			if u.Timeout() {
				return answer{verdict: retrySmaller, err: err}
			}
		}
		return answer{verdict: retryLater, err: err}
	}
	defer resp.Body.Close()
	got, readErr := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	a := answer{verdict: judge(resp.StatusCode)}
	if a.verdict == accepted {
		if r := reply.Read(resp.StatusCode, got); r.IsRefusal || r.IsWebPage {
			return answer{verdict: denied, err: errors.New(r.Explain(func(words string) string { return fmt.Sprintf("%.200q", words) }))}
		}
		a.rejected, a.message = partial(s, got)
		return a
	}
	if resp.StatusCode == http.StatusBadRequest && onlySkipped.Match(got) {
		return answer{verdict: accepted}
	}
	a.wait = retry.After(resp.Header, time.Hour)
	a.err = errors.Join(fmt.Errorf("%s: %.200q", resp.Status, bytes.TrimSpace(got)), readErr)
	return a
}

// onlySkipped matches the errors of Cortex that lose no sample. It stores the rest of a request, and names the
// first thing that it has skipped: here a sample for a time that has one, or an exemplar that is older than the
// newest. Both are usual after an outage. Prometheus words its errors differently, and stores nothing then.
var onlySkipped = regexp.MustCompile(`user=\S+: err: (duplicate sample for timestamp|out of order exemplar)`)

// judge classifies an HTTP status. Besides OTLP's retryable statuses, it retries those
// of a misconfigured remote, so that a wrong token does not empty the queue.
//
// Source: OTLP specification, "Retryable Response Codes".
func judge(status int) verdict {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusProxyAuthRequired, http.StatusUnsupportedMediaType, http.StatusNotImplemented:
		return denied
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusGatewayTimeout:
		return retrySmaller
	case http.StatusInternalServerError:
		return serverError
	}
	switch status / 100 {
	case 2:
		return accepted
	case 3:
		return denied
	case 5:
		return retryLater
	}
	return permanentError
}

// partial reads how many items the remote rejected of a request it took, and
// why.
func partial(s signal, body []byte) (rejected int, message string) {
	var n int64
	switch s {
	case metricsSignal:
		resp := pmetricotlp.NewExportResponse()
		if resp.UnmarshalProto(body) == nil {
			n, message = resp.PartialSuccess().RejectedDataPoints(), resp.PartialSuccess().ErrorMessage()
		}
	case tracesSignal:
		resp := ptraceotlp.NewExportResponse()
		if resp.UnmarshalProto(body) == nil {
			n, message = resp.PartialSuccess().RejectedSpans(), resp.PartialSuccess().ErrorMessage()
		}
	case logsSignal:
		resp := plogotlp.NewExportResponse()
		if resp.UnmarshalProto(body) == nil {
			n, message = resp.PartialSuccess().RejectedLogRecords(), resp.PartialSuccess().ErrorMessage()
		}
	}
	return int(max(n, 0)), fmt.Sprintf("%.200s", message)
}
