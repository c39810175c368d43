// Package openapitest checks real responses of the operator API against its OpenAPI
// description. Tests put it around a handler or a client, and then need no further code.
package openapitest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/binnacle-project/binnacle/internal/schema/openapi"
)

// operation is a part of the description. As a handler it only marks its place in a mux.
type operation struct {
	http.Handler `json:"-"`

	Parameters []struct{ Name string }
	Responses  map[string]response
}

type response struct {
	Ref     string `json:"$ref"`
	Content map[string]struct{ Schema json.RawMessage }
}

type description struct {
	routes    *http.ServeMux
	responses map[string]response // by reference

	mu       sync.Mutex
	compiler *jsonschema.Compiler
	compiled map[string]*jsonschema.Schema // by the text of the schema
}

const documentURL = "mem:///openapi.json"

var load = sync.OnceValues(func() (*description, error) {
	var doc struct {
		Paths      map[string]map[string]*operation
		Components struct{ Responses map[string]response }
	}
	if err := json.Unmarshal(openapi.JSON, &doc); err != nil {
		return nil, err
	}
	d := &description{routes: http.NewServeMux(), responses: map[string]response{}, compiler: jsonschema.NewCompiler(), compiled: map[string]*jsonschema.Schema{}}
	for path, methods := range doc.Paths {
		for method, op := range methods {
			d.routes.Handle(strings.ToUpper(method)+" "+strings.Replace(path, "{path}", "{path...}", 1), op)
		}
	}
	for name, r := range doc.Components.Responses {
		d.responses["#/components/responses/"+name] = r
	}
	// The description lets later versions add fields. This version must not send unknown ones.
	strict, err := jsonschema.UnmarshalJSON(bytes.NewReader(bytes.ReplaceAll(openapi.JSON, []byte(`"properties":`), []byte(`"additionalProperties": false, "properties":`))))
	if err != nil {
		return nil, err
	}
	d.compiler.AssertFormat()
	return d, d.compiler.AddResource(documentURL, strict)
})

// check returns an error if the description does not allow a response. It ignores paths that
// are not described, such as those of the page.
func check(r *http.Request, status int, contentType string, body []byte) error {
	d, err := load()
	if err != nil {
		return err
	}
	h, pattern := d.routes.Handler(r)
	op, ok := h.(*operation)
	if !ok || r.Method == http.MethodHead {
		return nil
	}
	if _, foreign := op.Responses["200"].Content["*/*"]; foreign {
		return nil
	}
	if err := d.checkResponse(op, r, status, contentType, body); err != nil {
		return fmt.Errorf("%s with status %d does not match the OpenAPI description: %w\n"+
			"If the manager is right, update the declaration of the route and run make reference", pattern, status, err)
	}
	return nil
}

func (d *description) checkResponse(op *operation, r *http.Request, status int, contentType string, body []byte) error {
	for name := range r.URL.Query() {
		if status < 300 && !slices.ContainsFunc(op.Parameters, func(p struct{ Name string }) bool { return p.Name == name }) {
			return fmt.Errorf("the parameter %s is not described", name)
		}
	}
	want, ok := op.Responses[strconv.Itoa(status)]
	if !ok && (status >= 500 || status == http.StatusTooManyRequests) {
		want, ok = op.Responses["default"]
	}
	if !ok {
		return fmt.Errorf("want one of %v", slices.Sorted(maps.Keys(op.Responses)))
	}
	if want.Ref != "" {
		want = d.responses[want.Ref]
	}
	if want.Content == nil {
		if status < 300 && len(body) > 0 {
			return fmt.Errorf("want no body, got %.100q", body)
		}
		return nil
	}
	mediaType, _, _ := mime.ParseMediaType(contentType)
	content, ok := want.Content[mediaType]
	if !ok {
		return fmt.Errorf("the media type is %q; want one of %v", contentType, slices.Sorted(maps.Keys(want.Content)))
	}
	if !isJSON(contentType) {
		return nil
	}
	return d.validate(content.Schema, body)
}

func isJSON(contentType string) bool {
	mediaType, _, _ := mime.ParseMediaType(contentType)
	return mediaType == "application/json" || strings.HasSuffix(mediaType, "+json")
}

func (d *description) validate(schemaText, body []byte) error {
	schema, err := d.compile(string(schemaText))
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return err
	}
	return schema.Validate(value)
}

func (d *description) compile(text string) (_ *jsonschema.Schema, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.compiled[text] != nil {
		return d.compiled[text], nil
	}
	schema, err := jsonschema.UnmarshalJSON(strings.NewReader(strings.ReplaceAll(text, `"#/`, `"`+documentURL+`#/`)))
	if err != nil {
		return nil, err
	}
	url := fmt.Sprintf("mem:///response%d.json", len(d.compiled))
	if err := d.compiler.AddResource(url, schema); err != nil {
		return nil, err
	}
	d.compiled[text], err = d.compiler.Compile(url)
	return d.compiled[text], err
}
