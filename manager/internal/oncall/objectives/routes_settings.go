package objectives

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file has the handlers that try, set and delete an objective in the manager.

var number = &spec.Schema{Type: "number"}

var trialParams = append([]spec.Param{
	nameParam,
	spec.Query("target", number, "The percentage of requests that should be good. It is required."),
	spec.Query("latency_seconds", number, "The longest that a good request takes. It must be a bound of a stock KrakenD's buckets."),
	spec.Query("window_seconds", number, "The window. It is only checked, because a trial always covers 30 days."),
	spec.Query("without_planned", spec.Boolean, "Leaves planned harm out of the budget."),
	feature.ZoneParam,
}, scopeParams...)

// settingFor checks a request, and returns what it means.
func (a API) settingFor(ctx context.Context, req api.ObjectiveSetting, choice services.Choice) (set setting, notices []api.QueryNotice, err error) {
	s := a.Objectives
	set = setting{Name: nameOf(req.Name), Target: req.Target, Latency: req.Latency, Window: cmp.Or(req.Window, defaultWindow.Seconds())}
	set.WithoutPlanned = req.WithoutPlanned
	if err := set.check(); err != nil {
		return set, nil, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	if set.Group, err = feature.OneGroup(s.o.Services(), choice, "objective"); err != nil {
		return set, nil, err
	}
	if set.Name, notices, err = a.endpointOf(ctx, set); err != nil {
		return set, nil, err
	}
	isDeclared, err := s.isDeclared(set.id())
	if err != nil {
		return set, nil, err
	}
	if isDeclared {
		return set, nil, httpkit.Fail(http.StatusConflict, "the nodes of %s have the objective %q in their configuration; change its @objective there", s.describe(set.Group), set.Name)
	}
	if set.Latency == 0 {
		return set, notices, nil
	}
	isMeasured, err := s.measuresLatency(ctx, set)
	if err == nil && !isMeasured {
		err = httpkit.Fail(http.StatusBadRequest, "the manager can judge the latency only of stock KrakenDs, and %s has other gateways; "+
			"leave the latency out, or for nodes set @objective in their configuration", s.describe(set.Group))
	}
	return set, notices, err
}

// endpointOf returns the name under which the endpoint of a setting is counted. An unknown one only gets a notice,
// because a script may name what is deployed later.
func (a API) endpointOf(ctx context.Context, set setting) (string, []api.QueryNotice, error) {
	if set.id().CoversService() {
		return set.Name, nil, nil
	}
	subject := set.subject()
	if strings.HasSuffix(subject.Route, "/*") && !a.Objectives.hasRoute(subject.Route) {
		return "", nil, httpkit.Fail(http.StatusBadRequest, "%.100q stands for several endpoints: name one, or set the objective for the service", set.Name)
	}
	typed := api.Filters("").With("group", filter.GroupText(set.Group)).With("route", set.Name)
	_, notices := a.Resolve(ctx, typed, time.Now().Add(-defaultWindow), time.Time{})
	notices = slices.DeleteFunc(notices, func(n api.QueryNotice) bool { return n.Parameter != "route" })
	for _, n := range notices {
		if n.Kind != api.NoticeInterpreted {
			continue
		}
		if len(n.Matches) != 1 {
			return "", nil, httpkit.Fail(http.StatusBadRequest, "%.100q can mean %s: name one of them", set.Name, words.And(n.Matches))
		}
		set.Name = subject.Method + " " + strings.TrimPrefix(n.Matches[0], subject.Method+" ")
	}
	return set.Name, notices, nil
}

// hasRoute reports whether the stored traffic has a route as it is written.
func (s *Service) hasRoute(route string) bool {
	store := tally.Reader{Metrics: s.o.Traffic().Metrics}.Store()
	if store == nil {
		return false
	}
	for k := range store.SeenKeys(tally.Responses) {
		if k.Route == route {
			return true
		}
	}
	return false
}

func (a API) tryObjective(r *http.Request) (trial api.ObjectiveTrial, err error) {
	get := r.URL.Query().Get
	req := api.ObjectiveSetting{Name: get("name")}
	if req.WithoutPlanned, err = flagOf(r, "without_planned"); err != nil {
		return trial, err
	}
	choice, err := choiceOf(r)
	if err != nil {
		return trial, err
	}
	for name, to := range map[string]*float64{"target": &req.Target, "latency_seconds": &req.Latency, "window_seconds": &req.Window} {
		if *to, err = strconv.ParseFloat(cmp.Or(get(name), "0"), 64); err != nil {
			return trial, httpkit.Fail(http.StatusBadRequest, "%s=%.40q: want a number", name, get(name))
		}
	}
	zone, err := feature.Zone(r)
	if err != nil {
		return trial, err
	}
	return feature.Search(r, func(ctx context.Context) (api.ObjectiveTrial, error) {
		set, notices, err := a.settingFor(ctx, req, choice)
		if err != nil {
			return trial, err
		}
		trial, err := a.Objectives.try(ctx, set, zone)
		trial.Notices, trial.Version = notices, a.Objectives.settings.Version(keyOf(set.id()))
		if old, isSet := a.Objectives.settingOf(set.id()); isSet && old != set {
			trial.Replaces = old.String()
		}
		return trial, err
	})
}

func (a API) setObjective(r *http.Request, body feature.Body[api.ObjectiveSetting]) (api.Objective, error) {
	s := a.Objectives
	req, err := body.Read()
	if err != nil {
		return api.Objective{}, err
	}
	choice, err := choiceOfBody(r, req.ObjectiveScope)
	if err != nil {
		return api.Objective{}, err
	}
	return feature.Search(r, func(ctx context.Context) (api.Objective, error) {
		set, _, err := a.settingFor(ctx, req, choice)
		if err != nil {
			return api.Objective{}, err
		}
		// It is evaluated first, so that an error never follows a change.
		list, err := s.evaluateSettings(ctx, []setting{set})
		if err == nil {
			err = s.addOutagesTo(ctx, list)
		}
		if err == nil {
			err = s.put(ctx, set.id(), &set)
		}
		if err != nil {
			return api.Objective{}, err
		}
		list[0].Service = s.o.Services().NameOf(set.Group)
		return list[0], nil
	})
}

func (a API) deleteObjective(r *http.Request) error {
	s := a.Objectives
	var known []api.ObjectiveID
	for _, set := range s.settings.Present() {
		known = append(known, set.id())
	}
	id, err := find(r, known)
	if err != nil {
		return err
	}
	if !slices.Contains(known, id) {
		return httpkit.Fail(http.StatusNotFound, "no such objective %.100q is set in the manager; `binnacle objectives` lists all, and those of nodes are in their configuration", id.Name)
	}
	return s.put(r.Context(), id, nil)
}
