package operatorapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/krakendfile"
	"github.com/binnacle-project/binnacle/krakendfile/jsonedit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// The detail of a problem goes into the audit log. What may quote a configuration
// therefore stands in its faults only.

// maxRenderedBytes has room for a configuration as a JSON string, and its sources.
const maxRenderedBytes = 3 * maxConfigBytes

// readConfig reads a body that is a configuration or a part of one.
func readConfig(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, httpkit.Fail(http.StatusRequestEntityTooLarge, "the body is larger than %d bytes, and a configuration may have at most 8 MiB: nothing was changed", limit)
	}
	return body, err
}

// readJSONText is readConfig for a body that must be JSON. It may be a file as editors
// save it, with a byte order mark or in UTF-16.
func readJSONText(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	body, err := readConfig(w, r, limit)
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

// readSources decodes a body that has the sources of a flexible configuration.
func readSources[T api.Sources | api.Rendered](w http.ResponseWriter, r *http.Request) (v T, err error) {
	body, err := readJSONText(w, r, maxRenderedBytes)
	if err == nil && json.Unmarshal(body, &v) != nil {
		err = httpkit.Fail(http.StatusBadRequest, `sources have the form {"main": NAME, "files": {NAME: TEXT}, "env": {NAME: TEXT}}`)
	}
	return v, err
}

// readPush reads a pushed configuration, and its sources if it comes with them.
func readPush(w http.ResponseWriter, r *http.Request) ([]byte, *api.Sources, error) {
	if mediaType(r) != api.RenderedType {
		config, err := readConfig(w, r, maxConfigBytes)
		return config, nil, err
	}
	rendered, err := readSources[api.Rendered](w, r)
	return []byte(rendered.Config), &rendered.Sources, err
}

func mediaType(r *http.Request) string {
	t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return t
}

// readPatch returns the function that applies the body. Unless the media type says
// which kind of patch it is, an array is a JSON Patch and all else a merge patch.
func readPatch(w http.ResponseWriter, r *http.Request) (func(doc []byte) ([]byte, error), error) {
	body, err := readJSONText(w, r, maxConfigBytes)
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

// textProblem gives a status to an error of changing JSON text.
//
// Source: RFC 5789, section 2.2.
func textProblem(err error) error {
	if _, ok := errors.AsType[*api.Problem](err); ok || err == nil {
		return err
	}
	status := http.StatusUnprocessableEntity
	switch {
	case errors.Is(err, jsonedit.ErrMissing), errors.Is(err, jsonedit.ErrTestFailed):
		status = http.StatusConflict
	case errors.Is(err, jsonedit.ErrTooLarge):
		status = http.StatusRequestEntityTooLarge
	}
	p := httpkit.Fail(status, "%v", err)
	if op, ok := errors.AsType[*jsonedit.OperationError](err); ok {
		p.Faults = []api.Fault{{Stage: krakendfile.StageParse, Path: op.Path, Message: op.Err.Error()}}
	}
	return p
}
