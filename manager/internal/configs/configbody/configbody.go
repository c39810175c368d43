// Package configbody reads request bodies that hold a configuration, its sources or a patch.
// Pushes, edits, previews and tries share it.
package configbody

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/jsonedit"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// The bodies that Read, ReadPush and ReadPatch take.
var (
	Plain  = spec.Content{"application/json": spec.Document, "application/octet-stream": spec.Binary}
	Pushed = spec.Content{"application/json": spec.Document, "application/octet-stream": spec.Binary, api.RenderedType: api.Rendered{}}
	Patch  = spec.Content{api.MergePatchType: spec.Document, api.JSONPatchType: &spec.Schema{Type: "array", Items: spec.Document}}
)

// Parameters of both pushes and edits.
var (
	MessageParam = spec.Query("message", spec.Text, "A message that is kept with the revision.")
	DryRunParam  = spec.Query("dry_run", spec.Boolean, "Validates without storing anything.")
)

// MaxBytes bounds a pushed configuration; rollout checks its own bound
// with a better message, so this one is a little higher.
const MaxBytes = 9 << 20

// The detail of a problem goes into the audit log. What may quote a configuration
// therefore stands in its faults only.

// MaxRenderedBytes has room for a configuration as a JSON string, and its sources.
const MaxRenderedBytes = 3 * MaxBytes

// Read reads a body that is a configuration or a part of one.
func Read(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, httpkit.Fail(http.StatusRequestEntityTooLarge, "the body is larger than %d bytes, and a configuration may have at most 8 MiB: nothing was changed", limit)
	}
	return body, err
}

// ReadJSON is Read for a body that must be JSON. It may be a file as editors
// save it, with a byte order mark or in UTF-16.
func ReadJSON(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	body, err := Read(w, r, limit)
	if err != nil {
		return nil, err
	}
	if body, _ = krakendfile.Written(body); json.Valid(body) {
		return body, nil
	}
	fault := krakendfile.CheckSyntax(body)
	p := httpkit.Fail(http.StatusBadRequest, "the body is not JSON: see line %d, column %d", fault.Line, fault.Column)
	p.Faults = []api.Fault{*fault}
	return nil, p
}

// ReadSources decodes a body that has the sources of a flexible configuration.
func ReadSources[T api.Sources | api.Rendered](w http.ResponseWriter, r *http.Request) (v T, err error) {
	body, err := ReadJSON(w, r, MaxRenderedBytes)
	if err == nil && json.Unmarshal(body, &v) != nil {
		err = httpkit.Fail(http.StatusBadRequest, `sources have the form {"main": NAME, "files": {NAME: TEXT}, "env": {NAME: TEXT}}`)
	}
	return v, err
}

// ReadPush reads a pushed configuration, and its sources if it comes with them.
func ReadPush(w http.ResponseWriter, r *http.Request) ([]byte, *api.Sources, error) {
	if mediaType(r) != api.RenderedType {
		config, err := Read(w, r, MaxBytes)
		return config, nil, err
	}
	rendered, err := ReadSources[api.Rendered](w, r)
	return []byte(rendered.Config), &rendered.Sources, err
}

func mediaType(r *http.Request) string {
	t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return t
}

// ReadPatch returns the function that applies the body. Unless the media type says
// which kind of patch it is, an array is a JSON Patch and all else a merge patch.
func ReadPatch(w http.ResponseWriter, r *http.Request) (func(doc []byte) ([]byte, error), error) {
	body, err := ReadJSON(w, r, MaxBytes)
	if err != nil {
		return nil, err
	}
	if t := mediaType(r); t == api.MergePatchType || t != api.JSONPatchType && bytes.TrimSpace(body)[0] != '[' {
		return func(doc []byte) ([]byte, error) { return jsonedit.Merge(doc, body) }, nil
	}
	ops, err := jsonedit.ParsePatch(body)
	if err != nil {
		return nil, httpkit.Fail(http.StatusBadRequest, "the body is not a JSON Patch: %v", err)
	}
	return func(doc []byte) ([]byte, error) { return jsonedit.Apply(doc, ops...) }, nil
}
