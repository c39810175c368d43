package operatorapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/api/configschema"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// maxConfigBytes bounds a pushed configuration; rollout checks its own bound
// with a better message, so this one is a little higher.
const maxConfigBytes = 9 << 20

// pathGroup reads and checks {group}.
func pathGroup(r *http.Request) (binnacle.Group, error) {
	g := r.PathValue("group")
	if err := binnacle.CheckName("group", g); err != nil {
		return "", httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return binnacle.Group(g), nil
}

func (a *API) handleGroups(w http.ResponseWriter, r *http.Request) error {
	groups, err := a.Rollout.Groups(r.Context())
	if err != nil {
		return err
	}
	p := principal(r.Context())
	groups = slices.DeleteFunc(groups, func(g api.Group) bool { return !p.Operates(g.Name) })
	act := a.Activity.Groups(shortWindow)
	for i := range groups {
		g := &groups[i]
		g.Nodes = len(a.Registry.InGroup(g.Name))
		g.Activity = act[g.Name]
	}
	return httpkit.WriteList(w, groups)
}

func (a *API) handleRevisions(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	revs, err := a.Rollout.Revisions(r.Context(), g)
	if err != nil {
		return err
	}
	return httpkit.WriteList(w, revs)
}

func (a *API) handleCreateRevision(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	rev := api.NewRevision{
		Message: q.Get("message"), Author: principal(r.Context()).Name, DryRun: q.Get("dry_run") == "true", Format: q.Get("format"),
		Commit: q.Get("commit"), CommitURL: q.Get("commit_url"), ForRollout: q.Get("for_rollout") == "true",
		KeepCurrent: q.Get("keep_current") == "true",
	}
	if rev.Config, rev.Sources, err = readPush(w, r); err != nil {
		return err
	}
	before := a.Rollout.Current(g)
	callOf(r.Context()).unchanged = rev.DryRun // also if it finds faults
	created, err := a.Rollout.CreateRevision(r.Context(), g, rev)
	if err != nil {
		return err
	}
	status := http.StatusCreated
	if created.Existing || rev.DryRun {
		status = http.StatusOK
		callOf(r.Context()).unchanged = rev.DryRun || created.Number == before && created.Source == "" // else its sources may be new
	}
	changed(r.Context(), "commit", "", rev.Commit)
	changed(r.Context(), "revision", "", created.Number.String())
	return httpkit.WriteJSONStatus(w, status, created)
}

// handleRevision answers with the revision; its bytes are at /v1/configs/{hash}.
func (a *API) handleRevision(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	n, err := strconv.ParseUint(r.PathValue("n"), 10, 64)
	if err != nil {
		return httpkit.Fail(http.StatusBadRequest, "revision %q: want a number", r.PathValue("n"))
	}
	rev, _, err := a.Rollout.Revision(r.Context(), g, binnacle.Revision(n))
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, rev)
}

func (a *API) handleConfig(w http.ResponseWriter, r *http.Request) error {
	zipped, _, err := a.Rollout.Config(r.Context(), r.PathValue("sha256"))
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store") // a browser's disk outlives a logout
	return httpkit.WriteConfig(w, r, zipped)
}

// handleConfigSchema gives the JSON Schema of configurations, for editors.
func handleConfigSchema(w http.ResponseWriter, _ *http.Request) error {
	h := w.Header()
	h.Set("Content-Type", "application/schema+json")
	h.Set("Cache-Control", "max-age=3600")
	_, err := w.Write(configschema.JSON)
	return err
}

func (a *API) handleStartRollout(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	n, err := httpkit.ReadJSON[api.NewRollout](w, r)
	if err != nil {
		return err
	}
	ro, err := a.Rollout.StartRollout(r.Context(), g, n, principal(r.Context()).Name)
	if err != nil {
		return err
	}
	return answerRollout(w, r, http.StatusCreated, ro)
}

func (a *API) handleRollback(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	var from uint64
	if text := r.URL.Query().Get("from"); text != "" {
		if from, err = strconv.ParseUint(text, 10, 64); err != nil {
			return httpkit.Fail(http.StatusBadRequest, "from must be the number of a revision, not %.40q", text)
		}
	}
	ro, err := a.Rollout.RollbackFrom(r.Context(), g, binnacle.Revision(from), principal(r.Context()).Name)
	if err != nil {
		return err
	}
	return answerRollout(w, r, http.StatusCreated, ro)
}

func (a *API) handleRollouts(w http.ResponseWriter, r *http.Request) error {
	ros, err := a.Rollout.Rollouts(r.Context())
	if err != nil {
		return err
	}
	p := principal(r.Context())
	return httpkit.WriteList(w, slices.DeleteFunc(ros, func(ro api.Rollout) bool { return !p.Operates(ro.Group) }))
}

func (a *API) handleRollout(w http.ResponseWriter, r *http.Request) error {
	ro, err := a.Rollout.Rollout(r.Context(), r.PathValue("id"))
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, ro)
}

// steerRollout adapts pause, resume, promote and abort.
func (a *API) steerRollout(do func(ctx context.Context, id, actor string) (api.Rollout, error)) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		ro, err := do(r.Context(), r.PathValue("id"), principal(r.Context()).Name)
		if err != nil {
			return err
		}
		return answerRollout(w, r, http.StatusOK, ro)
	}
}

// answerRollout answers with the rollout that a call began or steered.
func answerRollout(w http.ResponseWriter, r *http.Request, status int, ro api.Rollout) error {
	changed(r.Context(), "revision", ro.From.String(), ro.To.String())
	changed(r.Context(), "rollout", "", string(ro.State))
	return httpkit.WriteJSONStatus(w, status, ro)
}

func (a *API) handleRestartGroup(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	ro, err := a.Rollout.RestartGroup(r.Context(), g, principal(r.Context()).Name)
	if err != nil {
		return err
	}
	return answerRollout(w, r, http.StatusCreated, ro)
}

// handleDiff compares two revisions.
func (a *API) handleDiff(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	const most = 1 << 30
	from, err := httpkit.QueryInt(r, "from", 0, 0, most)
	if err != nil {
		return err
	}
	to, err := httpkit.QueryInt(r, "to", 0, 0, most)
	if err != nil {
		return err
	}
	d, err := a.Rollout.Diff(r.Context(), g, binnacle.Revision(from), binnacle.Revision(to))
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, d)
}

// handleDiffConfig compares what a group should run with the body.
func (a *API) handleDiffConfig(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	conf, err := readConfig(w, r, maxConfigBytes)
	if err != nil {
		return err
	}
	d, err := a.Rollout.DiffConfig(r.Context(), g, conf)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, d)
}
