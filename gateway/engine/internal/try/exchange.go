package try

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/examples"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

const (
	// maxBodyBytes is how much is kept of each body.
	maxBodyBytes = 1 << 20
	maxCalls     = 64
	// streamTime is how long a stream of events is followed.
	streamTime = time.Second
)

// Why a call is not sent.
const (
	unsentWrite  = "it is a write"
	unsentMarked = "its backend has @side_effects"
	unsentShadow = "it goes to a shadow backend"
	unsentRead   = "live calls are off"
)

var errUnsent = errors.New("the call was not sent")

// exchange is one request with all that it causes. It is also the client that gets the response.
type exchange struct {
	*Gateway
	sendReads, sendWrites bool
	backends              []examples.Backend // of an example
	pace                  *rate.Limiter      // counts the calls that are sent; may be nil
	mismatches            []string           // why the example has failed
	// recorded are the calls of the candidate whose responses this request may get. unchanged is as in Example.
	recorded  []*call
	unchanged bool

	method string
	url    *url.URL
	header http.Header
	cancel context.CancelFunc

	mu       sync.Mutex // guards what follows, until ended is set
	ended    bool       // calls that outlive the request change nothing
	endpoint *config.EndpointConfig
	checks   []api.TryCheck
	calls    []*call
	refused  []*call // requests as the checks saw them that have refused them
	response message
	failure  failure.Failure
	unknown  string            // why the response is not the one that a worker would give
	stream   bool              // it ends when streamTime is up
	masks    map[string]string // substitutions besides those of the configuration
}

// message is a call or a response, with as much of its body as has passed.
type message struct {
	status int
	header http.Header
	body   []byte
	size   int
}

func (m *message) add(p []byte) {
	m.size += len(p)
	m.body = append(m.body, p[:min(len(p), maxBodyBytes-len(m.body))]...)
}

type call struct {
	remote   *config.Backend // nil for a script's call
	backend  int             // the number of remote in its endpoint, from 1
	method   string
	url      *url.URL
	request  message
	response message // its status is 0 without one
	whole    bool    // response has all of the body
	sent     bool
	unsent   string
	err      error
	took     time.Duration
}

// exchangeOf returns the exchange of a request, or nil.
func exchangeOf(ctx context.Context) *exchange {
	x, _ := preview.InterceptorOf(ctx).(*exchange)
	return x
}

// update calls f unless the request has ended. x may be nil.
func (x *exchange) update(f func()) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.ended {
		f()
	}
}

// run serves req. Afterwards x does not change any more.
func (x *exchange) run(ctx context.Context, req *http.Request) {
	ctx, x.cancel = context.WithTimeout(preview.Intercept(ctx, x), api.TryTimeout)
	defer x.cancel()
	x.Handler.ServeHTTP(x, req.WithContext(ctx))
	x.update(func() {
		x.ended, x.response.status = true, cmp.Or(x.response.status, http.StatusOK)
		if ctx.Err() != nil && x.stream {
			x.failure = failure.Failure{}
		} else if ctx.Err() != nil {
			x.unknown = "the time for the request is up"
		}
	})
}

// Conclude notes the failure of the request of ctx, if it is a tried one.
func Conclude(ctx context.Context, f failure.Failure) {
	x := exchangeOf(ctx)
	x.update(func() { x.failure = f })
}

// Skip implements preview.Interceptor.
func (x *exchange) Skip(cause string) { x.update(func() { x.unknown = cmp.Or(x.unknown, cause) }) }

// Header implements http.ResponseWriter.
func (x *exchange) Header() http.Header { return x.response.header }

// WriteHeader implements http.ResponseWriter.
func (x *exchange) WriteHeader(status int) {
	x.update(func() { x.response.status = cmp.Or(x.response.status, status) })
}

// Write implements http.ResponseWriter.
func (x *exchange) Write(p []byte) (int, error) {
	if x.method != http.MethodHead {
		x.update(func() { x.response.add(p) })
	}
	return len(p), nil
}

// Flush exists because gin asserts it.
func (x *exchange) Flush() {}

// RoundTrip implements preview.Interceptor.
func (x *exchange) RoundTrip(b preview.Backend, next http.RoundTripper, req *http.Request) (*http.Response, error) {
	c := &call{method: req.Method, url: req.URL, request: message{header: headerOf(req.Header, "")}, unsent: x.whyUnsent(b, req)}
	if req.Host != "" && req.Host != req.URL.Host {
		c.request.header.Set("Host", req.Host)
	}
	if req.Body != nil && req.Body != http.NoBody {
		data, err := io.ReadAll(req.Body)
		req.Body.Close()
		if err != nil {
			return nil, err
		}
		c.request.add(data)
		req = req.WithContext(req.Context()) // a copy
		req.Body = io.NopCloser(bytes.NewReader(data))
	}
	given, was, admitted := x.admit(b, c)
	switch {
	case !admitted:
		return nil, errUnsent
	case given != nil:
		return x.record(c, respond(given, req)), nil
	case was != nil:
		return x.replay(c, was, req)
	case x.pace != nil:
		x.pace.Reserve() // the next example waits for it, because waiting here would look like a timeout
	}
	started := time.Now()
	resp, err := next.RoundTrip(req)
	x.update(func() { c.took, c.err = time.Since(started), err })
	if err != nil {
		return nil, err
	}
	return x.record(c, resp), nil
}

// request returns the client's request without its body.
func (x *exchange) request() *http.Request {
	return &http.Request{Method: x.method, URL: x.url, Header: x.header}
}

// writes reports whether a call may change something. Any call of a writing request counts as a write.
func (x *exchange) writes(call *http.Request) bool {
	return x.method != http.MethodGet && x.method != http.MethodHead || !spelling.IsRead(call)
}

// whyUnsent returns "" for a call that may be sent.
func (x *exchange) whyUnsent(b preview.Backend, call *http.Request) string {
	switch {
	case b.Shadow:
		return unsentShadow
	case x.sendWrites:
		return ""
	case x.writes(call):
		return unsentWrite
	case b.SideEffects:
		return unsentMarked
	case !x.sendReads:
		return unsentRead
	}
	return ""
}

// admit lists a call. It reports whether the call gets a response, and returns that if it is given or recorded.
func (x *exchange) admit(b preview.Backend, c *call) (given *examples.Response, was *call, admitted bool) {
	x.update(func() {
		if len(x.calls) == maxCalls {
			x.unknown = "a request may make at most " + strconv.Itoa(maxCalls) + " backend calls"
			return
		}
		x.calls = append(x.calls, c)
		if x.endpoint != nil {
			if i := slices.IndexFunc(x.endpoint.Backend, func(remote *config.Backend) bool { return x.Env.Path(remote) == b.Path }); i >= 0 {
				c.remote, c.backend = x.endpoint.Backend[i], i+1
				if i < len(x.backends) {
					given = x.backends[i].Response
				}
			}
		}
		if given != nil {
			c.unsent = ""
		} else if c.unsent == "" {
			was = x.takeRecorded(c)
		}
		if c.unsent != "" && !b.Shadow {
			x.unknown = cmp.Or(x.unknown, "a call was not sent, because "+c.unsent)
		}
		admitted, c.sent = c.unsent == "", c.unsent == "" && given == nil && was == nil
	})
	return given, was, admitted
}

func respond(given *examples.Response, req *http.Request) *http.Response {
	status, body := cmp.Or(int(given.Status), http.StatusOK), given.Text()
	header := headerOf(multiple(given.Headers), "")
	if header.Get("Content-Type") == "" && len(given.Body) > 0 && given.Body[0] != '"' {
		header.Set("Content-Type", "application/json")
	}
	return &http.Response{
		Status: strconv.Itoa(status) + " " + http.StatusText(status), StatusCode: status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: header, ContentLength: int64(len(body)), Body: io.NopCloser(strings.NewReader(body)), Request: req,
	}
}

func multiple(headers map[string]string) map[string][]string {
	h := map[string][]string{}
	for name, value := range headers {
		h[name] = []string{value}
	}
	return h
}

// record makes resp the response of c.
func (x *exchange) record(c *call, resp *http.Response) *http.Response {
	x.update(func() {
		c.response = message{status: resp.StatusCode, header: resp.Header.Clone()}
		if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
			x.stream = true
			time.AfterFunc(streamTime, x.cancel)
		}
	})
	resp.Body = &recordedBody{resp.Body, x, c}
	return resp
}

type recordedBody struct {
	io.ReadCloser
	x    *exchange
	call *call
}

// Read implements io.Reader.
func (b *recordedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.x.update(func() {
		b.call.response.add(p[:n])
		b.call.whole = b.call.whole || errors.Is(err, io.EOF) && b.call.response.size <= maxBodyBytes
	})
	return n, err
}

// Close first reads what the gateway has left, because the text of an error explains much, and a
// decoder stops before the end of the body.
func (b *recordedBody) Close() error {
	if remote := b.call.remote; b.call.response.status >= http.StatusMultipleChoices || remote != nil && remote.Encoding != encoding.NOOP {
		_, _ = io.CopyN(io.Discard, b, shownBytes) // what has arrived is shown
	}
	return b.ReadCloser.Close()
}
