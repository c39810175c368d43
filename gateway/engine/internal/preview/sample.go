package preview

import (
	"crypto/sha256"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// The two processes exchange gob values on a socket. The Comparer sends a plan, and then an ack
// for each sample that the Sampler sends. Sampling ends when either side closes the socket.

// plan says what to sample.
type plan struct {
	Endpoints []planned
	Samples   int // of each endpoint
	Duration  time.Duration
}

type planned struct {
	Name  string
	First bool // it changes, so it has priority
	Never bool
}

// ack lets the Sampler take another sample.
type ack struct {
	Endpoint string
	Compared bool
}

// sample is a request and what the running configuration made of it.
type sample struct {
	Endpoint string
	// Skip says why the request cannot be compared. The sample has nothing else then.
	Skip string

	Method, URI, Host, RemoteAddr string
	ProtoMajor, ProtoMinor        int
	TLS                           bool
	Header                        http.Header
	Body                          body
	// Answers are the pairs of a key and its JSON that Remember has kept.
	Answers [][2]string

	Outcome Outcome
	Calls   []*call

	values valueSet // filled by the first call of repeats
}

// Outcome is how the router concluded a request. It is zero if the request did not get that far.
type Outcome struct {
	Status int
	Reason reason.Reason
	// Detail narrows the reason down, such as "audience". It has no values.
	Detail string
}

// body is as much of a body as was read.
type body struct {
	Length   int64 // as declared; -1 is unknown
	Data     []byte
	Complete bool
	Err      fault
	Time     time.Duration // from the header to the last read
}

// fault is an error that can be sent. The zero value is none.
type fault struct {
	Text   string
	Reason reason.Reason
}

// Backend describes what decides a call besides its HTTP request.
type Backend struct {
	// Name is shown in differences.
	Name string
	// Hosts are the balanced hosts, or the name of their SRV record if Discovered is set.
	Hosts      []string
	Discovered bool
	// TLS and Credentials identify the settings of client_tls and auth/client-credentials.
	TLS, Credentials string
	// HeaderTimeout is response_header_timeout.
	HeaderTimeout time.Duration
	// Shadow calls are neither recorded nor sent.
	Shadow bool
	// Concurrent says that concurrent_calls repeats each call, and uses the first good response.
	Concurrent bool
	// SideEffects says that its reads count as writes.
	SideEffects bool
	// Parallel says that the endpoint calls other backends at the same time. Only replays know it.
	Parallel bool
	// Path is the JSON pointer to the backend. Only isolated configurations know it.
	Path string
}

// call is one request to a backend, with its response.
type call struct {
	Backend     Backend
	Method, URL string
	Header      http.Header
	BodySum     [sha256.Size]byte

	Latency        time.Duration // until the header or the error
	Err            fault
	Status         int
	ResponseHeader http.Header
	Response       body
}

// Why requests are skipped. Each text must fit one request as well as many.
const (
	skipStream   = "streams are not copied"
	skipLarge    = "bodies larger than 1 MiB are not copied"
	skipSlow     = "a request may take at most 30 s"
	skipCalls    = "a request may make at most 64 backend calls"
	skipUnread   = "the candidate needs a body that the running revision did not read"
	skipUnstable = "the running revision responds differently when the request is replayed, for example because of a rate limit or a revocation"
)

const (
	maxSampleBytes = 1 << 20
	maxSampleTime  = 30 * time.Second
	maxCalls       = 64
)

// newCall describes req, except for its body.
func newCall(b Backend, req *http.Request) *call {
	c := &call{Backend: b, Method: req.Method, URL: req.URL.String(), Header: http.Header{}, BodySum: sha256.Sum256(nil)}
	for name, values := range req.Header {
		name = http.CanonicalHeaderKey(name)
		c.Header[name] = append(c.Header[name], values...)
	}
	c.Header.Del("Content-Length") // follows from the body
	if req.Host != "" && req.Host != req.URL.Host {
		c.Header.Set("Host", req.Host)
	}
	if b.Credentials != "" { // the token is added later
		c.Header.Set("Authorization", b.Credentials)
	}
	return c
}

func (c *call) isEmpty() bool { return c.BodySum == sha256.Sum256(nil) }

func hasBody(req *http.Request) bool { return req.Body != nil && req.Body != http.NoBody }

// isRead reports whether c may be repeated.
func (c *call) isRead() bool { return isRead(c.Method) && !c.Backend.SideEffects }

func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }
