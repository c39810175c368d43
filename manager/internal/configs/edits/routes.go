// Package edits lets operators change the current revision of a group: its text, its sources or
// one endpoint. It evaluates ETags, and leaves validation to package rollout.
package edits

import (
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/configs/configbody"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/rollout"
)

// API serves edits of the current revision.
type API struct {
	Rollout  *rollout.Service
	Activity *activity.Aggregator
}

// Parameters and responses of several routes.
var (
	methodParam   = spec.Path("method", spec.Text, "The HTTP method of the endpoint.")
	pathParam     = spec.Path("path", spec.Text, "The path of the endpoint, such as users/{id}. Its slashes may be percent-encoded.")
	revisionParam = spec.Query("revision", spec.Number, "The number of a revision. The default is the current one.")
	ifMatch       = spec.Header("If-Match", "The ETag of what you read. The edit is refused if that has changed.")

	written = []spec.Response{{Status: 200, Text: "The text as it was written.", Content: spec.Content{"application/json": spec.Anything, "text/plain": spec.Text}, ETag: true}}
	edited  = []spec.Response{
		{Status: 200, Text: "This was a dry run, or the edit changed nothing.", Content: spec.JSON(api.Edited{})},
		{Status: 201, Text: "The edit created a revision.", Content: spec.JSON(api.Edited{})},
	}
)

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "edits", Routes: []feature.Route{{
		Pattern: "GET /v1/groups/{group}/config", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Secret: true,
		ID: "getConfig", Tag: "edits", Summary: "Get the current configuration as it was written", Command: "config pull",
		Params:  []spec.Param{revisionParam},
		Handler: feature.Handler{Serve: a.getConfig, Responses: written},
	}, {
		Pattern: "PUT /v1/groups/{group}/config", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "replaceConfig", Tag: "edits", Summary: "Replace the configuration", Command: "config edit",
		Params:  editParams(spec.Required(ifMatch)),
		Handler: feature.Handler{Serve: a.replaceConfig, Body: configbody.Plain, Responses: edited}, Errors: []int{412, 428},
	}, {
		Pattern: "PATCH /v1/groups/{group}/config", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "patchConfig", Tag: "edits", Summary: "Change the configuration with a JSON Merge Patch or a JSON Patch", Command: "config patch FILE",
		Params:  editParams(ifMatch),
		Handler: feature.Handler{Serve: a.patchConfig, Body: configbody.Patch, Responses: edited}, Errors: []int{412},
	}, {
		Pattern: "GET /v1/groups/{group}/sources", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Secret: true,
		ID: "getSources", Tag: "edits", Summary: "Get the templates, settings and partials of the configuration", Command: "config pull --sources DIR",
		Params:  []spec.Param{revisionParam},
		Handler: feature.Handler{Serve: a.getSources, Responses: []spec.Response{{Status: 200, Text: "Success.", Content: spec.JSON(api.Sources{}), ETag: true}}},
	}, {
		Pattern: "PUT /v1/groups/{group}/sources", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "replaceSources", Tag: "edits", Summary: "Replace the sources and render the configuration again", Command: "config edit SOURCE",
		Params:  editParams(spec.Required(ifMatch)),
		Handler: feature.Handler{Serve: a.replaceSources, Body: spec.JSON(api.Sources{}), Responses: edited}, Errors: []int{412, 428},
	}, {
		Pattern: "GET /v1/groups/{group}/endpoints", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Secret: true,
		ID: "listEndpoints", Tag: "edits", Summary: "List the endpoints with their activity", Command: "endpoint list",
		Params:  []spec.Param{revisionParam, feature.WindowParam},
		Handler: feature.OK(a.listEndpoints), Errors: []int{409, 422},
	}, {
		Pattern: "GET /v1/groups/{group}/endpoints/{method}/{path...}", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Secret: true,
		ID: "getEndpoint", Tag: "edits", Summary: "Get an endpoint as it was written", Command: "endpoint show GET /users",
		Params:  []spec.Param{methodParam, pathParam, revisionParam},
		Handler: feature.Handler{Serve: a.getEndpoint, Responses: written}, Errors: []int{409, 422},
	}, {
		Pattern: "PUT /v1/groups/{group}/endpoints/{method}/{path...}", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "putEndpoint", Tag: "edits", Summary: "Add, replace or rename an endpoint", Command: "endpoint add GET /users",
		Params:  editParams(methodParam, pathParam, ifMatch, spec.Header("If-None-Match", "With *, an existing endpoint is not replaced.")),
		Handler: feature.Handler{Serve: a.putEndpoint, Body: spec.JSON(spec.Document), Responses: edited}, Errors: []int{412},
	}, {
		Pattern: "PATCH /v1/groups/{group}/endpoints/{method}/{path...}", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "patchEndpoint", Tag: "edits", Summary: "Change an endpoint with a JSON Merge Patch or a JSON Patch", Command: "endpoint set GET /users --patch JSON",
		Params:  editParams(methodParam, pathParam, ifMatch),
		Handler: feature.Handler{Serve: a.patchEndpoint, Body: configbody.Patch, Responses: edited}, Errors: []int{412},
	}, {
		Pattern: "DELETE /v1/groups/{group}/endpoints/{method}/{path...}", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "removeEndpoint", Tag: "edits", Summary: "Remove an endpoint", Command: "endpoint remove GET /users",
		Params:  editParams(methodParam, pathParam, ifMatch),
		Handler: feature.Handler{Serve: a.removeEndpoint, Responses: edited}, Errors: []int{412},
	}, {
		Pattern: "POST /v1/groups/{group}/revisions/{n}/apply", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "applyDraft", Tag: "edits", Summary: "Apply a draft again that was left out", Command: "config apply REVISION",
		Details: "This is an edit of the current revision, which makes only the draft's own change. It gets status 409 if both have changed the same value.",
		Params:  editParams(spec.Path("n", spec.Number, "The number of a revision."), ifMatch),
		Handler: feature.Handler{Serve: a.applyDraft, Responses: edited}, Errors: []int{409, 412, 422},
	}, {
		Pattern: "PUT /v1/groups/{group}/git", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Versioned: true,
		ID: "setGit", Tag: "edits", Summary: "Mark a group as managed in git, so that it accepts pushes and refuses edits", Command: "config git URL",
		Handler: feature.DoneWith(a.setGit),
	}, {
		Pattern: "DELETE /v1/groups/{group}/git", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Versioned: true,
		ID: "unsetGit", Tag: "edits", Summary: "Allow edits of a group again", Command: "config git --off",
		Handler: feature.Done(a.unsetGit),
	}}}
}

// editParams returns the parameters of every edit, followed by more.
func editParams(more ...spec.Param) []spec.Param {
	return append([]spec.Param{
		configbody.MessageParam, configbody.DryRunParam,
		spec.Query("diff", spec.Boolean, "Includes the differences in the response."),
		spec.Query("preview", spec.Boolean, "With dry_run, starts a preview of the result."),
		spec.Query("rollout", &spec.Schema{Type: "string", Enum: []any{"all", "steps"}}, "Rolls out the result with this strategy. Without it, no node changes."),
		spec.Query("steps", spec.Text, "The steps of the rollout with their bake times, such as 1/2m,50%/2m,100%/5m."),
		spec.Query("expect", spec.Text, "Intended effects that must not fail the rollout, separated by commas."),
		spec.Query("live_calls", &spec.Schema{Type: "boolean", Default: true}, "With preview, lets the candidate call backends."),
		spec.Query("accept", spec.Text, "Accepts a lost protection or check, as protection_lost:GET /orders does, or all of one kind. It can be repeated."),
		spec.Query("consent", spec.Boolean, "Accepts all lost protections and checks, and what a required preview has found, except for the harm of drafts that the edit carries."),
		spec.Query("skip_preview", spec.Text, "A reason for rolling out without a required preview. The audit log keeps it."),
		spec.Query("skip_queue", spec.Boolean, "For emergencies: edits the revision that the group runs, and replaces its running and queued rollouts."),
	}, more...)
}
