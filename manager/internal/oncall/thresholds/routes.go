package thresholds

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
)

// Feature declares the routes, the loop and the lines of the status.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{Name: "thresholds", Run: s.run, Attention: s.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/thresholds", Role: access.Viewer,
		ID: "listThresholds", Tag: "events", Summary: "List the alerts on traffic that the team has set, with their states", Command: "thresholds",
		Params:  feature.Selecting(),
		Handler: feature.List(s.list),
	}, {
		Pattern: "POST /v1/thresholds/trial", Role: access.Viewer, ReadOnly: true,
		ID: "tryThreshold", Tag: "events", Summary: "Try an alert on the traffic of the last 30 days", Command: "thresholds set CONDITION --dry-run",
		Details: "It refuses what PUT /v1/thresholds would refuse, and saves nothing.",
		Handler: feature.OKWith(s.trial), Errors: []int{409},
	}, {
		Pattern: "PUT /v1/thresholds", Role: access.Operator, Scope: feature.AnyGroup, Versioned: true, Urgent: true,
		ID: "setThreshold", Tag: "events", Summary: "Set an alert on traffic", Command: "thresholds set CONDITION",
		Details: "The caller must operate its group. One that the manager has from --alert-threshold gets 409.",
		Handler: feature.OKWith(s.set), Errors: []int{409},
	}, {
		Pattern: "DELETE /v1/thresholds/{id}", Role: access.Operator, Scope: feature.AnyGroup, Versioned: true, Urgent: true,
		ID: "deleteThreshold", Tag: "events", Summary: "Remove an alert on traffic", Command: "thresholds remove ID",
		Target:  feature.Target{Kind: "threshold", Wildcard: "id", Description: "The id of a threshold."},
		Handler: feature.Done(s.remove), Errors: []int{404, 409},
	}}}
}

func (s *Service) list(r *http.Request) ([]api.Threshold, error) {
	selected := feature.Selected(r).Groups
	records := slices.SortedFunc(maps.Values(s.present()), func(a, b record) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.String(), b.String()), cmp.Compare(a.ID, b.ID))
	})
	return feature.Search(r, func(ctx context.Context) (list []api.Threshold, _ error) {
		d := s.o.Services()
		for _, one := range records {
			if !selected.Has(one.Group) {
				continue
			}
			w, isJudged := (*s.judged.Load())[one.ID]
			if !isJudged || w.version() != one.version() {
				w = watch{}
			}
			w.record = one
			t := w.show(d)
			t.Warnings = s.warningsOf(ctx, newWatch(one))
			list = append(list, t)
		}
		slices.SortStableFunc(list, func(a, b api.Threshold) int { return cmp.Compare(rankOf(&a), rankOf(&b)) })
		return list, ctx.Err()
	})
}

// rankOf puts those that fire first, and then those without a verdict.
func rankOf(t *api.Threshold) int {
	return -slices.Index([]api.ThresholdState{api.ThresholdSuspended, api.ThresholdFiring}, t.State)
}

func (w *watch) show(d services.Directory) api.Threshold {
	t := api.Threshold{
		ThresholdSetting: w.ThresholdSetting, Group: w.Group, Service: d.NameOf(w.Group), Text: w.text(), Link: w.link(),
		State: w.course.state(), Since: w.course.firingSince.UTC(), SuspendedSince: w.course.unknownSince.UTC(),
		Value: w.value, JudgedAt: w.course.at.UTC(),
		FromFlag: w.isFlag, By: w.By, At: w.At, Version: w.version(),
	}
	t.Filters = t.Filters.With(filter.Group, filter.GroupText(w.Group))
	return t
}

// warningsOf resolves the filters of a watch, and says if they match nothing.
func (s *Service) warningsOf(ctx context.Context, w *watch) (warnings []string) {
	for _, n := range w.resolve(ctx, &s.o) {
		if n.Kind != api.NoticeInterpreted {
			warnings = append(warnings, n.Text)
		}
	}
	if err := checkBound(w.Condition); err != nil && s.o.Traffic.HasStock(w.Group) {
		warnings = append(warnings, "Its verdicts are estimates; "+err.Error()+".")
	}
	// A threshold can well be about a status that does not occur.
	if warnings != nil || w.filter.Status.Only != nil || w.filter.Reason.Only != nil {
		return warnings
	}
	q := api.TrafficQuery{Filters: w.meter.filters, Since: time.Now().Add(-day).Truncate(time.Hour), Brief: true}
	if list, err := s.o.Traffic.Read(ctx, q); err == nil && len(list.Rows) == 0 {
		return []string{"Its filters have matched no request in the last day."}
	}
	return nil
}

// attention tells of the flags that choose no service, once some service has reported.
func (s *Service) attention([]api.Node) []api.Trouble {
	if len(s.flags) == 0 {
		return nil
	}
	d := s.o.Services()
	unfit := slices.DeleteFunc(slices.Clone(s.flags), func(f flagThreshold) bool { return len(f.records(d)) > 0 })
	if len(unfit) == 0 || len(d) == 0 {
		return nil
	}
	return []api.Trouble{{
		Key: "thresholds/unfit", Severity: api.Warning, Link: "/thresholds", Subject: words.Plural(len(unfit), "threshold"),
		Text: "of --alert-threshold " + words.Agree(len(unfit), "fits", "fit") + " no service, such as “" + unfit[0].text + "”",
	}}
}

// read returns the record that a request would save, and the one that it would replace, which may be zero.
func (s *Service) read(body feature.Body[api.ThresholdSetting]) (r, old record, err error) {
	setting, err := body.Read()
	if err != nil {
		return r, old, err
	}
	r, choice, err := recordOf(setting)
	if err != nil {
		return r, old, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	if r.Group, err = feature.OneGroup(s.o.Services(), choice, "threshold"); err != nil {
		return r, old, err
	}
	if err := checkBound(r.Condition); err != nil && s.o.Traffic.HasStock(r.Group) {
		return r, old, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	for _, other := range s.present() {
		isSame := other.Group == r.Group && other.Filters == r.Filters && other.Condition == r.Condition
		if r.ID == "" && isSame {
			r.ID = other.ID
		}
	}
	if _, exists := s.present()[r.ID]; exists {
		old, err = s.changeable(r.ID)
	}
	return r, old, err
}

func (s *Service) changeable(id string) (record, error) {
	r, exists := s.present()[id]
	switch {
	case !exists:
		return r, httpkit.Fail(http.StatusNotFound, "there is no threshold %.40q; `binnacle thresholds` lists all", id)
	case r.isFlag:
		return r, httpkit.Fail(http.StatusConflict, "the manager has the threshold %q from its setting alert-threshold: change it there", r.text())
	}
	return r, nil
}

func (s *Service) trial(r *http.Request, body feature.Body[api.ThresholdSetting]) (api.ThresholdTrial, error) {
	tried, old, err := s.read(body)
	if err != nil {
		return api.ThresholdTrial{}, err
	}
	t, err := feature.Search(r, func(ctx context.Context) (api.ThresholdTrial, error) {
		w := newWatch(tried)
		warnings := s.warningsOf(ctx, w)
		t, err := s.try(ctx, w)
		t.Threshold = w.show(s.o.Services())
		t.Threshold.Warnings, t.Threshold.Version = warnings, old.version()
		return t, err
	})
	if err != nil {
		err = feature.SearchProblem(err, traffic.ErrQuery)
	}
	return t, err
}

func (s *Service) set(r *http.Request, body feature.Body[api.ThresholdSetting]) (api.Threshold, error) {
	const idLength = 8

	ctx := r.Context()
	saved, _, err := s.read(body)
	if err = cmp.Or(err, feature.Require(ctx, feature.Thresholds)); err != nil {
		return api.Threshold{}, err
	}
	saved.ID = cmp.Or(saved.ID, "t-"+strings.ToLower(rand.Text()[:idLength]))
	saved.By, saved.At = feature.Caller(ctx).Name, time.Now().UTC()
	if err := s.stored.Put(ctx, "the threshold "+saved.ID, saved.ID, saved.Group, &saved); err != nil {
		return api.Threshold{}, err
	}
	w := newWatch(saved)
	t := w.show(s.o.Services())
	t.Warnings = s.warningsOf(ctx, w)
	return t, nil
}

func (s *Service) remove(r *http.Request) error {
	old, err := s.changeable(r.PathValue("id"))
	if err != nil {
		return err
	}
	return s.stored.Put(r.Context(), "the threshold "+old.ID, old.ID, old.Group, nil)
}
