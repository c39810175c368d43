package edits

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/endpoints"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/configs/configbody"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/rollout"
)

func (a API) listEndpoints(r *http.Request) (api.EndpointList, error) {
	window, err := feature.Window(r)
	if err != nil {
		return api.EndpointList{}, err
	}
	d, err := a.document(r)
	if err != nil {
		return api.EndpointList{}, err
	}
	items, err := endpoints.Summaries(d.Config)
	if err != nil {
		return api.EndpointList{}, textProblem(err)
	}
	live := a.Activity.Endpoints(window)
	for i, e := range items {
		items[i].Activity = live[activity.Endpoint{Group: d.Group, Method: e.Method, Route: e.Path}]
	}
	return api.EndpointList{Revision: d.Number, Items: items}, nil
}

func (a API) getEndpoint(w http.ResponseWriter, r *http.Request) error {
	d, err := a.document(r)
	if err != nil {
		return err
	}
	doc, err := endpoints.Parse(d.Config)
	if err != nil {
		return textProblem(err)
	}
	text, err := doc.Get(pathEndpoint(r))
	if err != nil {
		return endpointProblem(r, d, err)
	}
	return writeText(w, append(text, '\n'), endpointETag(text))
}

func (a API) putEndpoint(w http.ResponseWriter, r *http.Request) error {
	body, err := configbody.ReadJSON(w, r, configbody.MaxBytes)
	if err != nil {
		return err
	}
	verb := "set"
	if matches(r, "If-None-Match") {
		verb = "add"
	}
	return a.editEndpoint(w, r, verb, func(doc *endpoints.Document, name endpoints.Name) ([]byte, error) {
		return doc.Put(name, body)
	})
}

func (a API) patchEndpoint(w http.ResponseWriter, r *http.Request) error {
	apply, err := configbody.ReadPatch(w, r)
	if err != nil {
		return err
	}
	return a.editEndpoint(w, r, "change", func(doc *endpoints.Document, name endpoints.Name) ([]byte, error) {
		text, err := doc.Get(name)
		if err == nil {
			text, err = apply(text)
		}
		if err != nil {
			return nil, err
		}
		return doc.Put(name, text)
	})
}

func (a API) removeEndpoint(w http.ResponseWriter, r *http.Request) error {
	return a.editEndpoint(w, r, "remove", (*endpoints.Document).Remove)
}

// editEndpoint is edit for the endpoint that the path names.
func (a API) editEndpoint(w http.ResponseWriter, r *http.Request, verb string, change func(*endpoints.Document, endpoints.Name) ([]byte, error)) error {
	name := pathEndpoint(r)
	feature.Changed(r.Context(), "endpoint", "", fmt.Sprintf("%.200s", name))
	return a.edit(w, r, fmt.Sprintf("%s %.200s", verb, name), func(d rollout.Document) ([]byte, *api.Sources, error) {
		if err := checkWrittenAsJSON(d); err != nil {
			return nil, nil, err
		}
		doc, err := endpoints.Parse(d.Text)
		if err == nil {
			err = a.checkEndpoint(r, d, doc)
		}
		if err != nil {
			return nil, nil, textProblem(err)
		}
		text, err := change(doc, name)
		return text, nil, endpointProblem(r, d, err)
	})
}

func pathEndpoint(r *http.Request) endpoints.Name {
	return endpoints.NewName(r.PathValue("method"), r.PathValue("path"))
}

// endpointETag depends on one endpoint alone, so that edits of others do not
// refuse a change of this one.
func endpointETag(text []byte) string { return fmt.Sprintf(`"%.12x"`, sha256.Sum256(text)) }

// checkEndpoint evaluates If-Match and If-None-Match. If-Match may name the
// endpoint's ETag or that of the whole revision.
func (a API) checkEndpoint(r *http.Request, d rollout.Document, doc *endpoints.Document) error {
	name := pathEndpoint(r)
	text, err := doc.Get(name)
	if err != nil && !errors.Is(err, endpoints.ErrNotFound) {
		return err
	}
	exists := err == nil
	if exists && matches(r, "If-None-Match", endpointETag(text)) {
		return pathTaken(http.StatusPreconditionFailed, fmt.Sprintf("revision %d of group %s already has %.200s: edit that endpoint, for example with `binnacle endpoint set`", d.Number, d.Group, name))
	}
	holds := matches(r, "If-Match", endpointETag(text), api.RevisionETag(d.Number)) && (exists || r.Header.Get("If-Match") != "*")
	if r.Header.Values("If-Match") != nil && !holds {
		return a.Rollout.Outdated(r.Context(), d, r.Header.Get("If-Match"), fmt.Sprintf("%.200s", name))
	}
	return nil
}

func endpointProblem(r *http.Request, d rollout.Document, err error) error {
	switch {
	case errors.Is(err, endpoints.ErrNotFound) && r.Method == http.MethodPut:
		return httpkit.Fail(http.StatusUnprocessableEntity, "the method or path in the body differs from the URL, and there is no %.200s to rename", pathEndpoint(r))
	case errors.Is(err, endpoints.ErrNotFound):
		return httpkit.Fail(http.StatusNotFound, "revision %d of group %s has no endpoint %.200s: `binnacle endpoint list` lists its endpoints", d.Number, d.Group, pathEndpoint(r))
	case errors.Is(err, endpoints.ErrExists):
		return pathTaken(http.StatusConflict, "the endpoint cannot be renamed: "+err.Error())
	}
	return textProblem(err)
}

// pathTaken points at the path in the body.
func pathTaken(status int, detail string) error {
	p := httpkit.Fail(status, "%s", detail)
	p.Faults = []api.Fault{{Stage: krakendfile.StageInit, Path: "/endpoint", Message: endpoints.ErrExists.Error()}}
	return p
}
