// Package revisions lets operators push, read and compare the revisions of a group. Package
// rollout validates and stores them.
package revisions

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/api/configschema"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/configs/configbody"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/rollout"
)

// API serves groups and their revisions.
type API struct {
	Rollout  *rollout.Service
	Registry *membership.Registry
	Activity *activity.Aggregator

	diffs *parentDiffs
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	a.diffs = new(parentDiffs)
	return feature.Feature{Name: "revisions", Routes: []feature.Route{{
		Pattern: "GET /v1/schema/config", Role: access.Viewer,
		ID: "getConfigSchema", Tag: "revisions", Summary: "Get the JSON Schema of configurations", Command: "config schema",
		Handler: feature.Handler{Serve: getConfigSchema, Responses: spec.OKAs("application/schema+json", spec.Document)},
	}, {
		Pattern: "GET /v1/groups", Role: access.Operator, Scope: feature.AnyGroup,
		ID: "listGroups", Tag: "revisions", Summary: "List the groups", Command: "config groups",
		Params:  feature.SelectionParams,
		Handler: feature.List(a.listGroups),
	}, {
		Pattern: "GET /v1/groups/{group}/revisions", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "listRevisions", Tag: "revisions", Summary: "List the revisions of a group", Command: "config history",
		Handler: feature.List(a.listRevisions),
	}, {
		Pattern: "POST /v1/groups/{group}/revisions", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "createRevision", Tag: "revisions", Summary: "Validate a configuration and store it as a revision", Command: "config push FILE",
		Details: "The body is a configuration in JSON, YAML or TOML, of at most 8 MiB. No node changes until a rollout starts.",
		Params: []spec.Param{
			configbody.MessageParam, configbody.DryRunParam,
			spec.Query("format", &spec.Schema{Type: "string", Enum: []any{"krakend", "opaque"}}, "The format of a new group. The default is krakend."),
			spec.Query("commit", spec.Text, "The commit that the configuration comes from."),
			spec.Query("commit_url", spec.Text, "The web address of that commit."),
			spec.Query("keep_current", spec.Boolean, "Stores the revision without making it the one that the next edit changes."),
			spec.Query("for_rollout", spec.Boolean, "Refuses an unknown group as a likely typo, unless format is set or the configuration names the group. The revision becomes the current one only when its rollout is accepted."),
			spec.Header("If-Match", "The ETag of the group's configuration as you read it. The push is refused if another revision is the current one."),
		},
		Handler: feature.Handler{Serve: a.createRevision, Body: configbody.Pushed, Responses: []spec.Response{
			{Status: 200, Text: "This was a dry run, or the revision already exists.", Content: spec.JSON(api.CreatedRevision{})},
			{Status: 201, Text: "Created.", Content: spec.JSON(api.CreatedRevision{})},
		}}, Errors: []int{412},
	}, {
		Pattern: "GET /v1/groups/{group}/revisions/{n}", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Secret: true,
		ID: "getRevision", Tag: "revisions", Summary: "Get a revision, without its configuration", Command: "config show REVISION",
		Params:  []spec.Param{spec.Path("n", spec.Number, "The number of a revision.")},
		Handler: feature.OK(a.getRevision),
	}, {
		Pattern: "GET /v1/configs/{sha256}", Role: access.Operator, Scope: a.ofConfig, Secret: true,
		ID: "getRevisionContent", Tag: "revisions", Summary: "Download the configuration of a revision", Command: "config show --raw",
		Params:  []spec.Param{spec.Path("sha256", spec.Text, "The SHA-256 hash of a revision, in hexadecimal.")},
		Handler: feature.Handler{Serve: a.getRevisionContent, Responses: spec.OKAs("application/octet-stream", spec.Binary)},
	}, {
		Pattern: "GET /v1/groups/{group}/diff", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Secret: true,
		ID: "diffRevisions", Tag: "revisions", Summary: "Compare two revisions, and show the traffic of what differs", Command: "config diff FROM TO",
		Params: []spec.Param{
			spec.Query("from", spec.Number, "The default is the revision that the group should run."),
			spec.Query("to", spec.Number, "The default is the newest revision."),
		},
		Handler: feature.OK(a.diffRevisions), Errors: []int{409, 422},
	}, {
		Pattern: "GET /v1/groups/{group}/changes", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "listEndpointChanges", Tag: "revisions", Summary: "List the revisions that changed an endpoint", Command: "traffic endpoint METHOD ROUTE",
		Params:  []spec.Param{feature.MethodParam, spec.Required(feature.RouteParam)},
		Handler: feature.OK(a.listEndpointChanges),
	}, {
		Pattern: "POST /v1/groups/{group}/diff", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ReadOnly: true,
		ID:       "diffConfig", Tag: "revisions", Summary: "Compare a configuration with the one that the group should run", Command: "config diff FILE",
		Handler: feature.Handler{Serve: a.diffConfig, Body: configbody.Plain, Responses: spec.OK(api.Diff{})},
	}}}
}

// ofConfig is the scope of calls on the configuration {sha256}, which several groups may
// have.
func (a API) ofConfig(r *http.Request, p access.Principal) (bool, error) {
	_, groups, err := a.Rollout.Config(r.Context(), r.PathValue("sha256"))
	return err == nil && slices.ContainsFunc(groups, p.Operates), err
}

func (a API) listGroups(r *http.Request) ([]api.Group, error) {
	groups, err := a.Rollout.Groups(r.Context())
	if err != nil {
		return nil, err
	}
	p := feature.Caller(r.Context())
	groups = slices.DeleteFunc(groups, func(g api.Group) bool { return !p.Operates(g.Name) })
	groups = feature.KeepSelected(r, groups, func(g api.Group) binnacle.Group { return g.Name })
	act := a.Activity.Groups(feature.ShortWindow)
	for i := range groups {
		g := &groups[i]
		g.Nodes = len(a.Registry.InGroup(g.Name))
		g.Activity = act[g.Name]
	}
	return groups, nil
}

func (a API) listRevisions(r *http.Request) ([]api.Revision, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return nil, err
	}
	return a.Rollout.Revisions(r.Context(), g)
}

func (a API) createRevision(w http.ResponseWriter, r *http.Request) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	rev := api.NewRevision{
		Message: q.Get("message"), Author: feature.Caller(r.Context()).Name, DryRun: q.Get("dry_run") == "true", Format: q.Get("format"),
		Commit: q.Get("commit"), CommitURL: q.Get("commit_url"), ForRollout: q.Get("for_rollout") == "true",
		KeepCurrent: q.Get("keep_current") == "true", IfMatch: strings.Join(r.Header.Values("If-Match"), ","),
	}
	if rev.Config, rev.Sources, err = configbody.ReadPush(w, r); err != nil {
		return err
	}
	before := a.Rollout.Current(g)
	feature.CallOf(r.Context()).Unchanged = rev.DryRun // also if it finds faults
	created, err := a.Rollout.CreateRevision(r.Context(), g, rev)
	if err != nil {
		return err
	}
	status := http.StatusCreated
	if created.Existing || rev.DryRun {
		status = http.StatusOK
		feature.CallOf(r.Context()).Unchanged = rev.DryRun || created.Number == before && created.Source == "" // else its sources may be new
	}
	feature.Changed(r.Context(), "commit", "", rev.Commit)
	feature.Changed(r.Context(), "revision", "", created.Number.String())
	return httpkit.WriteJSONStatus(w, status, created)
}

// getRevision answers with the revision; its bytes are at /v1/configs/{hash}.
func (a API) getRevision(r *http.Request) (api.Revision, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return api.Revision{}, err
	}
	n, err := strconv.ParseUint(r.PathValue("n"), 10, 64)
	if err != nil {
		return api.Revision{}, httpkit.Fail(http.StatusBadRequest, "revision %q: want a number", r.PathValue("n"))
	}
	rev, _, err := a.Rollout.Revision(r.Context(), g, binnacle.Revision(n))
	if err != nil {
		return api.Revision{}, err
	}
	return rev, nil
}

func (a API) getRevisionContent(w http.ResponseWriter, r *http.Request) error {
	zipped, _, err := a.Rollout.Config(r.Context(), r.PathValue("sha256"))
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store") // a browser's disk outlives a logout
	return httpkit.WriteConfig(w, r, zipped)
}

// getConfigSchema gives the JSON Schema of configurations, for editors.
func getConfigSchema(w http.ResponseWriter, _ *http.Request) error {
	h := w.Header()
	h.Set("Content-Type", "application/schema+json")
	h.Set("Cache-Control", "max-age=3600")
	_, err := w.Write(configschema.JSON)
	return err
}

// diffRevisions compares two revisions.
func (a API) diffRevisions(r *http.Request) (api.Diff, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return api.Diff{}, err
	}
	const most = 1 << 30
	from, err := httpkit.QueryInt(r, "from", 0, 0, most)
	if err != nil {
		return api.Diff{}, err
	}
	to, err := httpkit.QueryInt(r, "to", 0, 0, most)
	if err != nil {
		return api.Diff{}, err
	}
	return a.Rollout.Diff(r.Context(), g, binnacle.Revision(from), binnacle.Revision(to))
}

// diffConfig compares what a group should run with the body.
func (a API) diffConfig(w http.ResponseWriter, r *http.Request) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	conf, err := configbody.Read(w, r, configbody.MaxBytes)
	if err != nil {
		return err
	}
	d, err := a.Rollout.DiffConfig(r.Context(), g, conf)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, d)
}
