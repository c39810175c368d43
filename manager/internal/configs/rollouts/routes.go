// Package rollouts lets operators start, watch and steer rollouts. Package rollout carries them
// out.
package rollouts

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/configs/previews"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/rollout"
)

// API serves the rollouts.
type API struct {
	Rollout *rollout.Service
}

var (
	fromParam     = spec.Query("from", spec.Number, "Refuses the rollback if the group is no longer at this revision.")
	revisionParam = spec.Path("n", spec.Number, "The number of a revision.")
)

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	target := feature.Target{Kind: "rollout", Wildcard: "id", Description: "The id of a rollout."}
	attention := func([]api.Node) []api.Trouble { return a.Rollout.Troubles() }
	return feature.Feature{Name: "rollouts", Attention: attention, Routes: []feature.Route{{
		Pattern: "POST /v1/groups/{group}/rollouts", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "startRollout", Tag: "rollouts", Summary: "Roll out a revision", Command: "rollout start REVISION",
		Params:  []spec.Param{spec.Query("from", spec.Number, "The target of the group as you read it. The rollout is refused if it would replace another revision.")},
		Handler: feature.CreatedWith(a.startRollout),
	}, {
		Pattern: "GET /v1/groups/{group}/revisions/{n}/rollout", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "planRollout", Tag: "rollouts", Summary: "Say whose changes a rollout would take off the nodes or leave out", Command: "rollout start REVISION",
		Params:  []spec.Param{revisionParam},
		Handler: feature.OK(a.planRollout),
	}, {
		Pattern: "POST /v1/groups/{group}/revisions/{n}/set-aside", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "setRevisionAside", Tag: "rollouts", Summary: "Keep a refused revision or a draft out of later edits", Command: "config drop REVISION",
		Params: []spec.Param{
			revisionParam,
			spec.Query("drop", spec.Boolean, "Drops a draft for good: the drafts before it stay, and the status does not name it."),
		},
		Handler: feature.Done(a.setAside),
	}, {
		Pattern: "GET /v1/groups/{group}/rollback", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "planRollback", Tag: "rollouts", Summary: "Say what a rollback would do", Command: "rollback --dry-run",
		Params:  []spec.Param{fromParam},
		Handler: feature.OK(a.planRollback), Errors: []int{409},
	}, {
		Pattern: "POST /v1/groups/{group}/rollback", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "rollBack", Tag: "rollouts", Summary: "Return to the previous revision that completed a rollout", Command: "rollback",
		Params:  []spec.Param{fromParam},
		Handler: feature.Created(a.rollBack),
	}, {
		Pattern: "POST /v1/groups/{group}/restart", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "restartGroup", Tag: "rollouts", Summary: "Restart the nodes of a group one after another", Command: "restart",
		Handler: feature.Created(a.restartGroup),
	}, {
		Pattern: "GET /v1/rollouts", Role: access.Operator, Scope: feature.AnyGroup,
		ID: "listRollouts", Tag: "rollouts", Summary: "List the rollouts", Command: "rollout status",
		Params:  feature.SelectionParams,
		Handler: feature.List(a.listRollouts),
	}, {
		Pattern: "GET /v1/rollouts/{id}", Role: access.Operator, Scope: a.ofRollout, Target: target,
		ID: "getRollout", Tag: "rollouts", Summary: "Get a rollout with its steps, verdicts and report", Command: "rollout status ROLLOUT",
		Handler: feature.OK(a.getRollout),
	}, {
		Pattern: "POST /v1/rollouts/{id}/abort", Role: access.Operator, Scope: a.ofRollout, Target: target,
		ID: "abortRollout", Tag: "rollouts", Summary: "Abort a rollout and roll its nodes back", Command: "rollout abort ROLLOUT",
		Handler: feature.OK(a.steerRollout(a.Rollout.Abort)),
	}, {
		Pattern: "POST /v1/rollouts/{id}/pause", Role: access.Operator, Scope: a.ofRollout, Target: target,
		ID: "pauseRollout", Tag: "rollouts", Summary: "Pause a rollout", Command: "rollout pause ROLLOUT",
		Handler: feature.OK(a.steerRollout(a.Rollout.Pause)),
	}, {
		Pattern: "POST /v1/rollouts/{id}/resume", Role: access.Operator, Scope: a.ofRollout, Target: target,
		ID: "resumeRollout", Tag: "rollouts", Summary: "Resume a paused rollout", Command: "rollout resume ROLLOUT",
		Handler: feature.OK(a.steerRollout(a.Rollout.Resume)),
	}, {
		Pattern: "POST /v1/rollouts/{id}/promote", Role: access.Operator, Scope: a.ofRollout, Target: target,
		ID: "promoteRollout", Tag: "rollouts", Summary: "Pass the current step without waiting for its gate", Command: "rollout promote ROLLOUT",
		Params:  []spec.Param{spec.Query("step", spec.Number, "The step to pass, counted from 1. The promotion is refused if another one is under way.")},
		Handler: feature.OK(a.promote),
	}}}
}

// ofRollout is the scope of calls on the rollout {id}.
func (a API) ofRollout(r *http.Request, p access.Principal) (bool, error) {
	ro, err := a.Rollout.Rollout(r.Context(), r.PathValue("id"))
	return err == nil && p.Operates(ro.Group), err
}

func (a API) startRollout(r *http.Request, body feature.Body[api.NewRollout]) (api.Rollout, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return api.Rollout{}, err
	}
	n, err := body.Read()
	if err != nil {
		return api.Rollout{}, err
	}
	if r.URL.Query().Has("from") {
		from, err := fromOf(r)
		if err != nil {
			return api.Rollout{}, err
		}
		n.From = &from
	}
	ro, err := a.Rollout.StartRollout(r.Context(), g, n, feature.Caller(r.Context()).Name)
	if err != nil {
		return api.Rollout{}, err
	}
	previews.AuditConsent(r, n, ro)
	return audited(r, ro), nil
}

// revisionOf returns the group and the revision that the path names.
func revisionOf(r *http.Request) (binnacle.Group, binnacle.Revision, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(r.PathValue("n"), 10, 64)
	if err != nil {
		return "", 0, httpkit.Fail(http.StatusBadRequest, "the path must have the number of a revision, not %.40q", r.PathValue("n"))
	}
	return g, binnacle.Revision(n), nil
}

func (a API) planRollout(r *http.Request) (api.RolloutPlan, error) {
	g, n, err := revisionOf(r)
	if err != nil {
		return api.RolloutPlan{}, err
	}
	return a.Rollout.PlanRollout(r.Context(), g, n, feature.Caller(r.Context()).Name)
}

func (a API) setAside(r *http.Request) error {
	g, n, err := revisionOf(r)
	if err != nil {
		return err
	}
	drops, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get("drop"), "false"))
	if err != nil {
		return httpkit.Fail(http.StatusBadRequest, "drop must be true or false")
	}
	setAside := a.Rollout.SetAside
	if drops {
		setAside = a.Rollout.DropDraft
	}
	if err := setAside(r.Context(), g, n); err != nil {
		return err
	}
	feature.Changed(r.Context(), "set_aside", "", n.String())
	return nil
}

// rollbackOf returns the group of a rollback and the revision to leave, which is 0 for any.
func rollbackOf(r *http.Request) (binnacle.Group, binnacle.Revision, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return "", 0, err
	}
	from, err := fromOf(r)
	return g, from, err
}

// fromOf returns the revision that the parameter from names, or 0.
func fromOf(r *http.Request) (binnacle.Revision, error) {
	text := cmp.Or(r.URL.Query().Get("from"), "0")
	from, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, httpkit.Fail(http.StatusBadRequest, "from must be the number of a revision, not %.40q", text)
	}
	return binnacle.Revision(from), nil
}

func (a API) planRollback(r *http.Request) (api.RollbackPlan, error) {
	g, from, err := rollbackOf(r)
	if err != nil {
		return api.RollbackPlan{}, err
	}
	return a.Rollout.PlanRollback(g, from)
}

func (a API) rollBack(r *http.Request) (api.Rollout, error) {
	g, from, err := rollbackOf(r)
	if err != nil {
		return api.Rollout{}, err
	}
	ro, err := a.Rollout.RollbackFrom(r.Context(), g, from, feature.Caller(r.Context()).Name)
	if err != nil {
		return api.Rollout{}, err
	}
	return audited(r, ro), nil
}

func (a API) restartGroup(r *http.Request) (api.Rollout, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return api.Rollout{}, err
	}
	ro, err := a.Rollout.RestartGroup(r.Context(), g, feature.Caller(r.Context()).Name)
	if err != nil {
		return api.Rollout{}, err
	}
	return audited(r, ro), nil
}

func (a API) listRollouts(r *http.Request) ([]api.Rollout, error) {
	ros, err := a.Rollout.Rollouts(r.Context())
	if err != nil {
		return nil, err
	}
	p := feature.Caller(r.Context())
	ros = feature.KeepSelected(r, ros, func(ro api.Rollout) binnacle.Group { return ro.Group })
	return slices.DeleteFunc(ros, func(ro api.Rollout) bool { return !p.Operates(ro.Group) }), nil
}

func (a API) getRollout(r *http.Request) (api.Rollout, error) {
	return a.Rollout.Rollout(r.Context(), r.PathValue("id"))
}

func (a API) promote(r *http.Request) (api.Rollout, error) {
	step, err := httpkit.QueryInt(r, "step", 0, 1, math.MaxInt32)
	if err != nil {
		return api.Rollout{}, err
	}
	promoteStep := func(ctx context.Context, id, actor string) (api.Rollout, error) {
		return a.Rollout.Promote(ctx, id, step, actor)
	}
	return a.steerRollout(promoteStep)(r)
}

// steerRollout adapts pause, resume, promote and abort.
func (a API) steerRollout(do func(ctx context.Context, id, actor string) (api.Rollout, error)) func(*http.Request) (api.Rollout, error) {
	return func(r *http.Request) (api.Rollout, error) {
		ro, err := do(r.Context(), r.PathValue("id"), feature.Caller(r.Context()).Name)
		if err != nil {
			return api.Rollout{}, err
		}
		return audited(r, ro), nil
	}
}

// audited tells the audit log of the rollout that a call began or steered, and returns it.
func audited(r *http.Request, ro api.Rollout) api.Rollout {
	feature.Changed(r.Context(), "revision", ro.From.String(), ro.To.String())
	feature.Changed(r.Context(), "rollout", "", string(ro.State))
	return ro
}
