// Package examples is the module of @examples, the tests that an endpoint carries. It has their
// format, and no part in serving. Package try runs them.
package examples

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{Namespaces: []module.Namespace{{
	Name: krakendfile.Examples, Levels: module.AtEndpoint, Shape: []Example{}, Check: check, Preview: module.Reporting, Traits: module.Fast | module.Opaque,
	Note: "Lists requests with what is expected of them. [Examples](examples.md) run in `check --examples`, in previews and on the canary.",
}}}

// Example is one item of the list. docs/reference/examples.md explains its keys.
type Example struct {
	Name    string  `json:"name,omitempty"`
	Request Request `json:"request,omitzero"`
	// Backend has an item for each backend of the endpoint, in their order.
	Backend []Backend `json:"backend,omitempty"`
	Expect  Outcome   `json:"expect,omitzero"`
}

// Request is what the client sends.
type Request struct {
	Method string `json:"method,omitempty"`
	Path   string `json:"path,omitempty"`
	Message
}

// Message holds the headers and the body of a request or a given response.
type Message struct {
	Headers map[string]string `json:"headers,omitempty"`
	// Body is the text if it is a string, and else JSON.
	Body json.RawMessage `json:"body,omitempty"`
}

// Text returns the body as it is sent.
func (m Message) Text() (text string) {
	if json.Unmarshal(m.Body, &text) != nil {
		compact, _ := json.Marshal(m.Body) // it was read from JSON
		if m.Body != nil {
			return string(compact)
		}
	}
	return text
}

// Backend is what an example says about the call to one backend.
type Backend struct {
	Expect Call `json:"expect,omitzero"`
	// Response stands in for the backend, which is not called then.
	Response *Response `json:"response,omitempty"`
}

// Status is that of a response. As for any number of JSON, 200.0 is 200.
type Status int

// UnmarshalJSON implements json.Unmarshaler.
func (s *Status) UnmarshalJSON(text []byte) error {
	var n float64
	err := json.Unmarshal(text, &n)
	*s = Status(n)
	return err
}

// Response is a given response.
type Response struct {
	Status Status `json:"status,omitempty"`
	Message
}

// Call is what is expected of a call.
type Call struct {
	Method string `json:"method,omitempty"`
	Host   string `json:"host,omitempty"`
	Path   string `json:"path,omitempty"`
	Content
}

// Outcome is what is expected of the client's response.
type Outcome struct {
	Status Status `json:"status,omitempty"`
	Content
}

// Content is what is expected of headers and a body.
type Content struct {
	Headers map[string]string          `json:"headers,omitempty"`
	Fields  map[string]json.RawMessage `json:"fields,omitempty"`
	Present []string                   `json:"present,omitempty"`
	Absent  []string                   `json:"absent,omitempty"`
}

// Mistakes returns the wrong types and the unknown keys of an example, which stands at path.
func Mistakes(s *krakendfile.Source, path string, example any) []api.Fault {
	r := krakendfile.NewReport(s)
	krakendfile.Fit{Report: r, Exact: true}.Value(path, example, reflect.TypeFor[Example]())
	for i, w := range r.Warnings { // the detail names the key
		r.Warnings[i].Message = strings.Replace(cmp.Or(w.Detail, w.Message), " and is ignored", "", 1)
	}
	return slices.Concat(r.Faults, r.Warnings)
}

// check gives only advice, because no example may keep a configuration from running.
func check(s *module.Survey, path string, l module.Level, block any) {
	list, isList := block.([]any)
	if l != module.AtEndpoint || block == nil {
		return
	}
	if !isList {
		s.Advise(path, "want a list of examples; anything else is a comment")
	}
	for i, item := range list {
		at := path + "/" + strconv.Itoa(i)
		for _, m := range Mistakes(s.Source, at, item) {
			s.Advise(m.Path, "this example cannot run: %s", m.Message)
		}
		var e Example
		_ = module.Decode(item, &e) // its mistakes are reported
		for name, value := range e.Request.Headers {
			if redact.SecretHeader(strings.ToLower(name)) && value != "" && !krakendfile.HasReference(value) && s.First("a credential in an example") {
				s.Advise(at+"/request/headers", "every operator can read a credential here; if it is a real one, write a reference such as $${env:NAME}")
			}
		}
	}
}
