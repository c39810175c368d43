package deploys

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// Feature declares the routes, the loop and the lines of the status.
func (w *Watcher) Feature() feature.Feature {
	return feature.Feature{Name: "deploys", Run: w.Run, Attention: w.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/deploys", Role: access.Viewer, AtLeader: feature.Always,
		ID: "listDeploys", Tag: "events", Summary: "List the deploys of unmanaged gateways with their verdicts", Command: "deploys",
		Details: "The newest is first. The range selects those that have started or were renewed within it.",
		Params: feature.Selecting(feature.SinceParam, feature.UntilParam,
			spec.Query("limit", spec.Number, "Lists only so many of the newest. The default is all."),
			spec.Query("brief", spec.Boolean, "Leaves out seen, harm, shared, excused and the endpoints of a backend, which GET /v1/deploys/{id} has."),
			spec.Query("backends", spec.Boolean, "Adds the deploys of backends. They have of_backend, and never get a verdict."),
		),
		Handler: feature.List(w.listDeploys),
	}, {
		Pattern: "GET /v1/deploys/{id}", Role: access.Viewer, AtLeader: feature.Always,
		ID: "getDeploy", Tag: "events", Summary: "Get one deploy with its verdict", Command: spec.NoCommand,
		Details: "It can also be that of a backend.",
		Params:  []spec.Param{spec.Path("id", spec.Text, "The id of the deploy.")},
		Handler: feature.OK(w.getDeploy),
	}, {
		Pattern: "POST /v1/deploys/{id}/dismiss", Role: access.Operator, Scope: w.ofDeploy,
		Target: feature.Target{Kind: "deploy", Wildcard: "id", Description: "The id of the deploy."},
		ID:     "dismissDeploy", Tag: "events", Summary: "End the warning about a failed deploy", Command: "deploys dismiss NUMBER",
		Details: "The verdict stays. A deploy whose warning has ended already is returned as it is.",
		Handler: feature.OK(w.dismissDeploy), Errors: []int{http.StatusConflict},
	}, {
		Pattern: "GET /v1/deploys/presence", Role: access.Viewer, AtLeader: feature.Always,
		ID: "getPresence", Tag: "events", Summary: "Say whether the unmanaged gateways of a service have come back", Command: "deploys wait",
		Details: "A gateway that never starts is no deploy, because it sends nothing. service and since are required.",
		Params: []spec.Param{
			spec.Query("service", spec.Text, "The service.name of the gateways."), groupParam,
			spec.Query("since", spec.Text, "The time at which the deploy began: "+timerange.Forms+"."),
		},
		Handler: feature.OK(w.getPresence),
	}, {
		Pattern: "GET /v1/deploys/history", Role: access.Viewer,
		ID: "getUseHistory", Tag: "events", Summary: "Get the use of a group's endpoints in the last 30 days, to check a file against it", Command: "deploys check FILE",
		Details: "The names must choose one service. Without any, that is the first one.",
		Params:  feature.SelectionParams,
		Handler: feature.OK(w.getHistory),
	}}}
}

// askedFor selects the deploy {id}.
func askedFor(r *http.Request) selection {
	return selection{has: func(h head) bool { return strconv.FormatUint(h.id, 10) == r.PathValue("id") }, limit: 1}
}

func (w *Watcher) getDeploy(r *http.Request) (api.Deploy, error) {
	found, err := w.list(r.Context(), askedFor(r))
	if err != nil {
		return api.Deploy{}, err
	}
	if len(found) > 0 {
		d := found[0]
		d.DisplayName = feature.Services(r).NameIn(d.Group, d.Service)
		return d, nil
	}
	isAskedFor := func(d api.BackendDeploy) bool { return strconv.FormatUint(d.ID, 10) == r.PathValue("id") }
	if found := w.ofBackends(r.Context(), isAskedFor, 1); len(found) > 0 {
		return found[0], nil
	}
	return api.Deploy{}, httpkit.Fail(http.StatusNotFound, "there is no deploy %q; GET /v1/deploys lists those that the event log still has", r.PathValue("id"))
}

// ofDeploy admits the operators of the group of the deploy {id}.
func (w *Watcher) ofDeploy(r *http.Request, p access.Principal) (bool, error) {
	found, err := w.list(r.Context(), askedFor(r))
	return len(found) > 0 && p.Operates(found[0].Group), err
}

func (w *Watcher) dismissDeploy(r *http.Request) (api.Deploy, error) {
	d, err := w.getDeploy(r)
	switch {
	case err != nil:
		return d, err
	case d.CrashLoop:
		return d, httpkit.Fail(http.StatusConflict, "deploy %d has failed for a crash loop, whose alert ends with the loop; a silence holds it back", d.ID)
	case d.Aftermath == nil:
		return d, httpkit.Fail(http.StatusConflict, "deploy %d has not failed, so it has no warning to dismiss", d.ID)
	case !isBad(d):
		return d, nil
	}
	message := "the warning about " + w.subjectOf(d) + " was dismissed"
	err = w.recordEnding(r.Context(), d, api.Event{Kind: events.AftermathDismissed, Actor: feature.Caller(r.Context()).Name, Message: message})
	if err != nil {
		return d, err
	}
	feature.Changed(r.Context(), "service", "", d.DisplayName)
	return w.getDeploy(r)
}

var groupParam = spec.Query("group", spec.Text, "The group of the gateways, as GET /v1/senders has it. The default, and a hyphen, is the group without a name.")

func groupOf(r *http.Request) binnacle.Group { return filter.ParseGroup(r.URL.Query().Get("group")) }

func (w *Watcher) getHistory(r *http.Request) (api.UseHistory, error) {
	d, choice := feature.Services(r), feature.Selected(r).Choice
	groups := choice.Groups.Only
	if choice.HasNames() {
		groups = d.Select(choice).Groups
	} else if !choice.Groups.Narrows() {
		groups = []binnacle.Group{""}
	}
	if len(groups) != 1 {
		return api.UseHistory{}, httpkit.Fail(http.StatusBadRequest, "the names must choose one service in one environment.%s", services.Offer("service", d.Strings()))
	}
	return w.History(r.Context(), groups[0])
}

func (w *Watcher) getPresence(r *http.Request) (api.Presence, error) {
	q := r.URL.Query()
	if q.Get("service") == "" || q.Get("since") == "" {
		return api.Presence{}, httpkit.Fail(http.StatusBadRequest, "service and since are required; GET /v1/senders lists the services")
	}
	if len(q["service"]) > 1 || len(q["group"]) > 1 {
		return api.Presence{}, httpkit.Fail(http.StatusBadRequest, "this is about one service, so service and group take one value each")
	}
	since, err := timerange.Time(q.Get("since"), time.Now())
	if err != nil {
		return api.Presence{}, httpkit.Fail(http.StatusBadRequest, "since %v", err)
	}
	return w.Presence(groupOf(r), q.Get("service"), since), nil
}

func (w *Watcher) listDeploys(r *http.Request) ([]api.Deploy, error) {
	since, until, err := feature.Bounds(r)
	if err != nil {
		return nil, err
	}
	limit, err := httpkit.QueryInt(r, "limit", 0, 1, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	brief, err := isSet(r, "brief")
	if err != nil {
		return nil, err
	}
	withBackends, err := isSet(r, "backends")
	if err != nil {
		return nil, err
	}
	groups := feature.Selected(r).Groups
	list, err := w.list(r.Context(), selection{since, until, func(h head) bool { return groups.Has(h.group) }, limit})
	directory := feature.Services(r)
	for i, d := range list {
		if brief {
			d = withoutEvidence(d)
		}
		d.DisplayName = directory.NameIn(d.Group, d.Service)
		list[i] = d
	}
	if err != nil || !withBackends {
		return list, err
	}
	chooses := func(d api.BackendDeploy) bool {
		return groups.Has(d.Group) && selection{since: since, until: until}.chooses(head{started: d.Started})
	}
	for _, d := range w.ofBackends(r.Context(), chooses, limit) {
		if brief {
			d.OfBackend.Endpoints = nil
			d.OfBackend.MoreEndpoints = 0
		}
		list = append(list, d)
	}
	slices.SortStableFunc(list, func(a, b api.Deploy) int { return b.Started.Compare(a.Started) })
	return list[:min(len(list), cmp.Or(limit, len(list)))], nil
}

func (w *Watcher) ofBackends(ctx context.Context, chooses func(api.BackendDeploy) bool, limit int) []api.Deploy {
	if w.o.OfBackends == nil {
		return nil
	}
	return w.o.OfBackends(ctx, chooses, limit)
}

// isSet reads a parameter that is false by default.
func isSet(r *http.Request, name string) (bool, error) {
	text := r.URL.Query().Get(name)
	set, err := strconv.ParseBool(cmp.Or(text, "false"))
	if err != nil {
		return false, httpkit.Fail(http.StatusBadRequest, "%s is %.32q: want true or false", name, text)
	}
	return set, nil
}

// withoutEvidence returns what a row of a list shows of a deploy.
func withoutEvidence(d api.Deploy) api.Deploy {
	d.Seen = nil
	d.Harm = nil
	d.Shared = nil
	d.Excused = nil
	d.MoreExcused = 0
	if d.FollowUp != nil {
		d.FollowUp = new(*d.FollowUp)
		d.FollowUp.Harm = nil
	}
	return d
}
