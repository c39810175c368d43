package api

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle"
)

// TryTimeout bounds one tried request, and all examples of a configuration on a node.
const TryTimeout = 20 * time.Second

// TryRequest is a request to try. Its path, header values and body may hold references, such as ${env:TOKEN}.
type TryRequest struct {
	Method string `json:"method"`
	// Path begins with a slash, and may have a query.
	Path    string              `json:"path"`
	Headers map[string][]string `json:"headers,omitempty"`
	Body    string              `json:"body,omitempty"`
	// SendWrites also sends the calls that may change something.
	SendWrites bool `json:"send_writes,omitempty"`
}

// maxTryBody is the largest body of a TryRequest.
const maxTryBody = 1 << 20

// Validate reports what keeps r from being an HTTP request. The error quotes no value of a header.
func (r TryRequest) Validate() error {
	if !httpguts.ValidHeaderFieldName(r.Method) { // both are tokens
		return errors.New("want a method such as GET or POST")
	}
	if !strings.HasPrefix(r.Path, "/") {
		return errors.New("want a path that begins with a slash, without a scheme or a host")
	}
	if strings.ContainsFunc(r.Path, func(c rune) bool { return c <= ' ' || c == 0x7f }) {
		return errors.New("the path has a space or a control character; write a space as %20")
	}
	if _, err := url.ParseRequestURI(r.Path); err != nil {
		return errors.New("the path has a % that begins no escape; write it as %25")
	}
	for name, values := range r.Headers {
		if !httpguts.ValidHeaderFieldName(name) {
			return errors.New("the name of a header is empty, or has a space or another character that HTTP forbids")
		}
		if !httpguts.ValidHeaderFieldValue(strings.Join(values, "")) {
			return fmt.Errorf("the header %s has a control character", name)
		}
	}
	if len(r.Body) > maxTryBody {
		return fmt.Errorf("the body is larger than %d MiB", maxTryBody>>20)
	}
	return nil
}

// NewTry is the body of POST /v1/groups/{g}/tries.
type NewTry struct {
	TryRequest
	// Config is the text of a candidate. Sources are its templates, which the manager renders if
	// Config is empty. Without both, the node takes what it runs.
	Config  string   `json:"config,omitempty"`
	Sources *Sources `json:"sources,omitempty"`
	// Node is the name or the id of the node. Without it, the manager chooses one.
	Node string `json:"node,omitempty"`
}

// TryResult explains what became of a request. References and the node's credentials are masked in it.
type TryResult struct {
	// Node is the name of the node. It is empty without a cluster.
	Node string `json:"node,omitempty"`
	// Revision is what the node runs. 0 is its own file.
	Revision binnacle.Revision `json:"revision"`
	// Endpoint has matched the request. If none has, Nearest may be the one that was meant.
	Endpoint *TryEndpoint `json:"endpoint,omitempty"`
	Nearest  *TryEndpoint `json:"nearest,omitempty"`
	// Checks are those that the request has reached, in its order, and then those that a try leaves out.
	Checks []TryCheck `json:"checks,omitempty"`
	Calls  []TryCall  `json:"calls,omitempty"`
	// Response is what the client would get. If that cannot be known, Unknown says why.
	Response *TryResponse `json:"response,omitempty"`
	Unknown  string       `json:"unknown,omitempty"`
	// Reason is set if the request was not served in full, and Error explains it.
	Reason  string    `json:"reason,omitempty"`
	Error   string    `json:"error,omitempty"`
	Dropped []TryDrop `json:"dropped,omitempty"`
	// Notes name the settings that had no effect on the request, or a surprising one.
	Notes []TryNote `json:"notes,omitempty"`
	// Example is an item for the @examples of Endpoint that expects this result, as JSON text.
	// Variables lists the environment variables that stand for credentials in it.
	Example   string   `json:"example,omitempty"`
	Variables []string `json:"variables,omitempty"`
}

// Locate sets the line of each place.
func (r *TryResult) Locate(place func(pointer string) (line, column int)) {
	locate := func(p *Place) {
		p.Line = 0
		if p.Path != "" {
			p.Line, _ = place(p.Path)
		}
	}
	for _, e := range []*TryEndpoint{r.Endpoint, r.Nearest} {
		if e != nil {
			locate(&e.Place)
		}
	}
	for i := range r.Checks {
		locate(&r.Checks[i].Place)
	}
	for i := range r.Calls {
		locate(&r.Calls[i].Place)
	}
	for i := range r.Notes {
		locate(&r.Notes[i].Place)
	}
	for i := range r.Dropped {
		locate(&r.Dropped[i].Place)
	}
}

// TryEndpoint is an endpoint of the configuration.
type TryEndpoint struct {
	// Name is a method and a path, such as "GET /users/{id}".
	Name string `json:"name"`
	Place
}

// The values of TryCheck.Outcome.
const (
	CheckPassed  = "passed"
	CheckRefused = "refused"
	// CheckSkipped marks a block that depends on other requests, such as a rate limit or a cache.
	CheckSkipped = "skipped"
)

// TryCheck is a block that can refuse a request.
type TryCheck struct {
	Name    string `json:"name"`
	Outcome string `json:"outcome"`
	// Detail says why it has refused.
	Detail string `json:"detail,omitempty"`
	Place
}

// TryCall is a call to a backend, or one of a script.
type TryCall struct {
	Method string `json:"method"`
	URL    string `json:"url"`
	TryMessage
	// Exactly one of these is set. Unsent says why the call was not sent.
	Response *TryResponse `json:"response,omitempty"`
	Error    string       `json:"error,omitempty"`
	Unsent   string       `json:"unsent,omitempty"`
	Seconds  float64      `json:"seconds,omitempty"`
	Place
}

// TryResponse is the response of a backend or of the gateway.
type TryResponse struct {
	Status int `json:"status"`
	TryMessage
}

// TryMessage holds the headers and the body of a call or a response.
type TryMessage struct {
	Headers map[string][]string `json:"headers,omitempty"`
	// Body is at most the first 16 KiB, and is empty unless it is text. Bytes is the size of all of it.
	Body  string `json:"body,omitempty"`
	Bytes int    `json:"bytes,omitempty"`
	// Partial says that Body is not all of it.
	Partial bool `json:"partial,omitempty"`
}

// The values of TryDrop.Kind.
const (
	DropHeader         = "header"
	DropParameter      = "parameter"
	DropStatus         = "status"
	DropResponseHeader = "response_header"
	// DropBody has the path of a call whose response cannot be decoded.
	DropBody  = "body"
	DropField = "field"
)

// TryDrop lists what one setting has kept from a backend or from the client.
type TryDrop struct {
	Kind  string   `json:"kind"`
	Names []string `json:"names"`
	// Setting is a key or a block, such as input_headers. It is empty if HTTP itself is the cause.
	Setting string `json:"setting,omitempty"`
	// Text says all of this in a sentence, and what to do.
	Text string `json:"text"`
	Place
}

// TryNote is a remark about the setting at its place.
type TryNote struct {
	Text string `json:"text"`
	Place
}

// Try calls POST /v1/groups/{g}/tries.
func (c *Client) Try(ctx context.Context, g binnacle.Group, t NewTry) (TryResult, error) {
	return call[TryResult](ctx, c, http.MethodPost, groupPath(g, "/tries"), t)
}

// TryOrder asks a node to try a request, or to run the examples of a revision. It is never stored.
type TryOrder struct {
	ID   string          `json:"id"`
	Node binnacle.NodeID `json:"node"`
	// Config is the configuration as JSON, or empty for the running one.
	Config []byte `json:"config,omitempty"`
	// Request is nil for the examples.
	Request *TryRequest `json:"request,omitempty"`
}

// SignedTry is a TryOrder in JSON, with the cluster key's signature in base64.
type SignedTry struct {
	Order     []byte `json:"order"`
	Signature string `json:"signature"`
}

func (s SignedTry) text(cluster binnacle.ClusterID, group binnacle.Group) []byte {
	return fmt.Appendf(nil, "binnacle try v1\ncluster %s\ngroup %s\nsha256 %x\n", cluster, group, sha256.Sum256(s.Order))
}

// Sign returns the order for a node of the group.
func (o TryOrder) Sign(key ed25519.PrivateKey, cluster binnacle.ClusterID, group binnacle.Group) (s SignedTry) {
	s.Order, _ = json.Marshal(o) // cannot fail
	s.Signature = base64.StdEncoding.EncodeToString(ed25519.Sign(key, s.text(cluster, group)))
	return s
}

// Verify checks the signature against the cluster key.
func (s SignedTry) Verify(key ed25519.PublicKey, cluster binnacle.ClusterID, group binnacle.Group) error {
	sig, err := base64.StdEncoding.DecodeString(s.Signature)
	if err != nil || len(key) != ed25519.PublicKeySize || !ed25519.Verify(key, s.text(cluster, group), sig) {
		return errors.New("the cluster key did not sign this try")
	}
	return nil
}

// TryReport is a node's answer to a TryOrder.
type TryReport struct {
	ID       string          `json:"id"`
	Result   *TryResult      `json:"result,omitempty"`
	Examples []ExampleResult `json:"examples,omitempty"`
	// Error says why there is no result. Invalid blames the order for it.
	Error   string `json:"error,omitempty"`
	Invalid bool   `json:"invalid,omitempty"`
}

// NextTry calls POST /v1/nodes/{id}/tries on the node API. It delivers the report on the last order,
// which may be empty, and takes the next one. Its Order is empty if there is none.
func (c *NodeClient) NextTry(ctx context.Context, id binnacle.NodeID, last TryReport) (next SignedTry, err error) {
	err = c.call(ctx, http.MethodPost, "/v1/nodes/"+url.PathEscape(string(id))+"/tries", nil, last, &next)
	return next, err
}
