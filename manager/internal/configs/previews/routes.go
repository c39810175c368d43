// Package previews lets operators test a configuration on copies of live requests, or on one
// request of their own. Package rollout has the nodes do it.
package previews

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/configs/configbody"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/rollout"
)

// API serves previews and tries.
type API struct {
	Rollout *rollout.Service
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	idParam := spec.Path("id", spec.Text, "The id of a preview.")
	return feature.Feature{Name: "previews", Routes: []feature.Route{{
		Pattern: "POST /v1/groups/{group}/previews", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "startPreview", Tag: "revisions", Summary: "Try a configuration on copies of live requests", Command: "config preview FILE",
		Params: []spec.Param{
			spec.Query("duration", &spec.Schema{Type: "string", Default: "1m"}, "The maximum duration."),
			spec.Query("samples", spec.Number, "How many requests to each changed endpoint are enough. The default is 50."),
			spec.Query("live_calls", &spec.Schema{Type: "boolean", Default: true}, "Lets the candidate call backends."),
		},
		Handler: feature.Handler{Serve: a.startPreview, Body: configbody.Pushed, Responses: spec.Created(api.Preview{})},
	}, {
		Pattern: "GET /v1/groups/{group}/previews/{id}", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		AtLeader: feature.Always, // it has the reports of the nodes
		ID:       "getPreview", Tag: "revisions", Summary: "Get the result of the group's last preview, also while it runs", Command: "config preview FILE",
		Params:  []spec.Param{idParam},
		Handler: feature.OK(a.getPreview),
	}, {
		Pattern: "POST /v1/groups/{group}/previews/{id}/stop", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "stopPreview", Tag: "revisions", Summary: "Stop a preview and get its result", Command: "config preview FILE",
		Params:  []spec.Param{idParam},
		Handler: feature.OK(a.stopPreview),
	}, {
		Pattern: "PUT /v1/groups/{group}/require-preview", Role: access.Admin, Target: feature.Group, Versioned: true,
		ID: "requirePreview", Tag: "revisions", Summary: "Require a preview before each rollout of a group", Command: "config require-preview",
		Params:  []spec.Param{spec.Query("live_calls", &spec.Schema{Type: "boolean", Default: false}, "Lets that preview repeat reads against backends.")},
		Handler: feature.Done(a.setRequired),
	}, {
		Pattern: "DELETE /v1/groups/{group}/require-preview", Role: access.Admin, Target: feature.Group, Versioned: true,
		ID: "unrequirePreview", Tag: "revisions", Summary: "Allow rollouts without a preview again", Command: "config require-preview --off",
		Handler: feature.Done(a.setRequired),
	}, {
		Pattern: "POST /v1/groups/{group}/tries", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "tryRequest", Tag: "revisions", Summary: "Try one request on a node, and explain what happens", Command: "try METHOD PATH",
		Handler: feature.Handler{Serve: a.tryRequest, Body: spec.JSON(api.NewTry{}), Responses: spec.OK(api.TryResult{})},
	}}}
}

func previewOptions(r *http.Request) (o api.PreviewOptions, err error) {
	q := r.URL.Query()
	if text := q.Get("duration"); text != "" {
		if o.Duration, err = timerange.ParseDuration(text); err != nil {
			return o, httpkit.Fail(http.StatusBadRequest, "duration=%.40q: want a duration such as 30s or 5m", text)
		}
	}
	if text := q.Get("live_calls"); text != "" {
		live, err := strconv.ParseBool(text)
		if err != nil {
			return o, httpkit.Fail(http.StatusBadRequest, "live_calls=%.40q: want true or false", text)
		}
		o.NoLiveCalls = !live
	}
	o.Samples, err = httpkit.QueryInt(r, "samples", 0, 0, 1<<30)
	return o, err
}

func (a API) startPreview(w http.ResponseWriter, r *http.Request) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	o, err := previewOptions(r)
	if err != nil {
		return err
	}
	config, _, err := configbody.ReadPush(w, r)
	if err != nil {
		return err
	}
	p, err := a.Rollout.StartPreview(r.Context(), g, config, o, feature.Caller(r.Context()).Name)
	if err != nil {
		return err
	}
	Audit(r, p)
	return httpkit.WriteJSONStatus(w, http.StatusCreated, p)
}

// Audit puts a preview into the audit log, even if it came with a dry run.
func Audit(r *http.Request, p api.Preview) {
	feature.CallOf(r.Context()).Unchanged = false
	feature.Changed(r.Context(), "preview", "", p.ID)
	feature.Changed(r.Context(), "candidate", "", p.SHA256)
}

// AuditConsent puts the consent to a rollout, and the reason why it had no preview, into the audit log.
func AuditConsent(r *http.Request, asked api.NewRollout, started api.Rollout) {
	feature.Changed(r.Context(), "preview_waived", "", started.PreviewWaived)
	feature.Changed(r.Context(), "skip_preview", "", asked.SkipPreview)
	feature.Changed(r.Context(), "accept", "", strings.Join(asked.Accept, ", "))
	if asked.Consent {
		feature.Changed(r.Context(), "consent", "", "true")
	}
}

func (a API) setRequired(r *http.Request) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	want := rollout.Requirement{Preview: r.Method == http.MethodPut}
	if text := r.URL.Query().Get("live_calls"); text != "" && want.Preview {
		if want.LiveCalls, err = strconv.ParseBool(text); err != nil {
			return httpkit.Fail(http.StatusBadRequest, "live_calls=%.40q: want true or false", text)
		}
	}
	if err := feature.Claim(r.Context(), "group "+string(g), func() string { return a.Rollout.SettingsVersion(g) }); err != nil {
		return err
	}
	before, err := a.Rollout.SetRequirement(r.Context(), g, want)
	if err != nil {
		return err
	}
	feature.Changed(r.Context(), "require_preview", strconv.FormatBool(before.Preview), strconv.FormatBool(want.Preview))
	feature.Changed(r.Context(), "preview_live_calls", strconv.FormatBool(before.LiveCalls), strconv.FormatBool(want.LiveCalls))
	return nil
}

func (a API) getPreview(r *http.Request) (api.Preview, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return api.Preview{}, err
	}
	return a.Rollout.Preview(g, r.PathValue("id"))
}

func (a API) stopPreview(r *http.Request) (api.Preview, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return api.Preview{}, err
	}
	p, err := a.Rollout.StopPreview(r.Context(), g, r.PathValue("id"))
	if err != nil {
		return api.Preview{}, err
	}
	Audit(r, p)
	return p, nil
}

// tryRequest audits who tried which endpoint, and nothing of the request or its result.
func (a API) tryRequest(w http.ResponseWriter, r *http.Request) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	body, err := configbody.ReadJSON(w, r, configbody.MaxRenderedBytes)
	if err != nil {
		return err
	}
	var t api.NewTry
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&t); err != nil {
		return httpkit.Fail(http.StatusBadRequest, `a try has the form {"method": "GET", "path": "/users/42", "headers": {NAME: [VALUE]}, "body": TEXT, "config": TEXT}: %v`, err)
	}
	ctx := r.Context()
	result, err := a.Rollout.Try(ctx, g, t, func(node binnacle.NodeID, sha string) {
		feature.Changed(ctx, "node", "", string(node))
		feature.Changed(ctx, "candidate", "", sha)
		feature.Changed(ctx, "send_writes", "", strconv.FormatBool(t.SendWrites))
	})
	if err != nil {
		return err
	}
	if result.Endpoint != nil {
		feature.Changed(ctx, "endpoint", "", result.Endpoint.Name)
	}
	w.Header().Set("Cache-Control", "no-store")
	return httpkit.WriteJSON(w, result)
}
