package marking

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

// triedOn is how far back a mark is tried.
const triedOn = 30 * 24 * time.Hour

// API serves the marks. All fields are required.
type API struct {
	Marks *Store
	Known func(context.Context) filters.Known
	// Try is incident.Watcher.TryMarks.
	Try func(g binnacle.Group, since time.Time, before, after importance.Table) (_ api.MarkTrial, beyond []string)
}

var targetParams = feature.Selecting(
	spec.Query("route", spec.Text, "An endpoint such as POST /orders, a route, or a prefix such as /offers/*. It is required."),
	spec.Query("backend", spec.Text, "The name or the host of a backend that is optional there."),
)

// Feature declares the routes, the loop and the lines of the status.
func (a API) Feature() feature.Feature {
	run := func(ctx context.Context) error {
		a.Marks.stored.Run(ctx)
		return nil
	}
	return feature.Feature{Name: "marks", Run: run, Attention: a.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/marks", Role: access.Viewer,
		ID: "listMarks", Tag: "events", Summary: "List the marks of vital and optional endpoints", Command: "marks",
		Params:  feature.Selecting(),
		Handler: feature.List(a.list),
	}, {
		Pattern: "GET /v1/marks/trial", Role: access.Viewer,
		ID: "tryMark", Tag: "events", Summary: "Try a mark on the incidents of the last 30 days", Command: "marks vital POST /orders --dry-run",
		Details: "It refuses what PUT /v1/marks would refuse, and saves nothing.",
		Params:  append([]spec.Param{spec.Query("level", spec.Text, "vital or optional. It is required.")}, targetParams...),
		Handler: feature.OK(a.try), Errors: []int{409},
	}, {
		Pattern: "PUT /v1/marks", Role: access.Operator, Scope: feature.AnyGroup, Versioned: true, Urgent: true,
		ID: "setMark", Tag: "events", Summary: "Mark an endpoint as vital or optional", Command: "marks vital POST /orders",
		Details: "The caller must operate the mark's group. A mark that the manager has from --mark gets 409.",
		Handler: feature.OKWith(a.set), Errors: []int{409},
	}, {
		Pattern: "DELETE /v1/marks", Role: access.Operator, Scope: feature.AnyGroup, Versioned: true, Urgent: true,
		ID: "deleteMark", Tag: "events", Summary: "Remove a mark", Command: "marks remove POST /orders",
		Params:  targetParams,
		Handler: feature.Done(a.remove), Errors: []int{404, 409},
	}}}
}

func (a API) list(r *http.Request) ([]api.Mark, error) {
	selected := feature.Selected(r)
	return feature.Search(r, func(ctx context.Context) (list []api.Mark, _ error) {
		d := a.describer(ctx)
		for _, one := range a.Marks.sorted() {
			if selected.Groups.Has(one.Group) {
				list = append(list, d.describe(one))
			}
		}
		if !selected.Groups.Narrows() {
			list = append(list, a.withoutService()...)
		}
		return list, nil
	})
}

// attention tells of the flags that choose no service, once some service has reported.
func (a API) attention([]api.Node) (lines []api.Trouble) {
	unfit := a.withoutService()
	if len(unfit) == 0 || len(a.Marks.o.Services()) == 0 {
		return nil
	}
	return []api.Trouble{{
		Key: "marks/unfit", Severity: api.Info, Link: "/marks", Subject: words.Plural(len(unfit), "mark"),
		Text: "of --mark " + words.Agree(len(unfit), "fits", "fit") + " no service; `binnacle marks` says which",
	}}
}

// recordOf checks a mark, and finds its group.
func (a API) recordOf(s api.MarkSetting, choice services.Choice) (r record, err error) {
	if r.Mark, err = importance.New(s.Level, s.Route, s.Backend); err != nil {
		return r, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	if r.Group, err = feature.OneGroup(a.Marks.o.Services(), choice, "mark"); err != nil {
		return r, err
	}
	return r, refuseFlag(a.Marks.present()[r.key()])
}

func refuseFlag(r record) error {
	if r.isFlag {
		return httpkit.Fail(http.StatusConflict, "the manager has the mark %q from its setting mark: change it there", r.String())
	}
	return nil
}

func (a API) try(r *http.Request) (api.MarkTrial, error) {
	get := r.URL.Query().Get
	setting := api.MarkSetting{MarkTarget: api.MarkTarget{Route: get("route"), Backend: get("backend")}, Level: api.MarkLevel(get("level"))}
	tried, err := a.recordOf(setting, feature.Selected(r).Choice)
	if err != nil {
		return api.MarkTrial{}, err
	}
	return feature.Search(r, func(ctx context.Context) (api.MarkTrial, error) {
		all := a.Marks.present()
		old, before := all[tried.key()], a.Marks.tableOf(all)
		all[tried.key()] = tried
		trial, beyond := a.Try(tried.Group, time.Now().Add(-triedOn), before, a.Marks.tableOf(all))
		trial.Incidents = append([]api.MarkedIncident{}, trial.Incidents[:min(trial.Changed, maxListed)]...)
		trial.Mark = a.describer(ctx).describe(tried)
		trial.Mark.Version, trial.Replaces = old.version(), old.Level
		trial.Summary = summarize(&trial, beyond)
		return trial, nil
	})
}

func summarize(t *api.MarkTrial, beyond []string) string {
	if t.Total == 0 {
		return "The service has had no incident in the last 30 days."
	}
	changed := "none"
	if t.Changed > 0 {
		changed = words.Exact(t.Changed)
	}
	text := "It would have changed " + changed + " of " + words.Plural(t.Total, "incident") + " in the last 30 days."
	if len(beyond) > 0 {
		text += " An incident that it covers in part stays critical, because of " + services.List(beyond) + "."
	}
	if t.Unknown > 0 {
		text += " It may have changed " + words.Exact(t.Unknown) + " more, with more endpoints than a record lists."
	}
	return text
}

func (a API) set(r *http.Request, body feature.Body[api.MarkSetting]) (api.Mark, error) {
	s, err := body.Read()
	if err != nil {
		return api.Mark{}, err
	}
	names := url.Values{filter.Service: {s.Service}, filter.Environment: {s.Environment}, filter.Group: {string(s.Group)}}
	saved, err := a.recordOf(s, services.ChoiceOf(names))
	if err != nil {
		return api.Mark{}, err
	}
	if err := feature.Require(r.Context(), feature.Marks); err != nil {
		return api.Mark{}, err
	}
	saved.By, saved.At = feature.Caller(r.Context()).Name, time.Now().UTC()
	if err := a.Marks.put(r.Context(), saved); err != nil {
		return api.Mark{}, err
	}
	return a.describer(r.Context()).describe(saved), nil
}

func (a API) remove(r *http.Request) error {
	target := record{Mark: importance.At(r.URL.Query().Get("route"), r.URL.Query().Get("backend"))}
	chosen := feature.Selected(r).Groups
	found := slices.DeleteFunc(a.Marks.sorted(), func(one record) bool { return one.Key() != target.Key() || !chosen.Has(one.Group) })
	if len(found) == 0 {
		return httpkit.Fail(http.StatusNotFound, "%.200q has no mark; `binnacle marks` lists all", target.Subject())
	}
	if len(found) > 1 {
		var groups []binnacle.Group
		for _, one := range found {
			groups = append(groups, one.Group)
		}
		return feature.Ambiguous(a.Marks.o.Services(), groups, "mark")
	}
	if err := refuseFlag(found[0]); err != nil {
		return err
	}
	target.Group = found[0].Group
	return a.Marks.put(r.Context(), target)
}
