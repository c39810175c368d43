package fixedrules

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// This file makes an alert a warning if its failures harm only optional endpoints.

// A leniency says what the marks do to the alert of a case.
type leniency struct {
	// isJudged says that the marks have been applied to its failures.
	isJudged bool
	// optional is set if those are all optional.
	optional api.MarkEffect
	// hasPaged says that it has fired as critical. It stays so, because a warning in its place would resolve it.
	hasPaged bool
}

func (l leniency) isMild() bool { return l.optional.Level != "" && !l.hasPaged }

// told returns the account of a case as people get it.
func (c *alertCase) told() api.Incident {
	in := c.account
	if !c.isMild() || in.Severity != api.Critical || len(in.Summary) == 0 {
		return in
	}
	in.Severity = api.Warning
	in.Marked = c.optional
	in.Summary = append(slices.Clone(in.Summary), api.Phrase{Text: " " + wording.Marked(&in)})
	in.Summary[0].Severity = api.Warning
	return in
}

// passOn returns an alert that fires with the severity that the marks leave it. It reports false until that is known.
func (c *alertCase) passOn(a api.Alert, hasMarks bool) (_ api.Alert, isKnown bool) {
	if hasMarks && !c.isJudged && !c.hasPaged {
		return a, false
	}
	if !c.isMild() {
		c.hasPaged = true
		return a, true
	}
	a.Labels = maps.Clone(a.Labels)
	a.Labels["severity"] = string(api.Warning)
	return a, true
}

// judge returns what the marks make of the recent failures of a case. Without any, the last judgment stays.
func (v *review) judge(ctx context.Context, marks importance.Table) (optional api.MarkEffect, _ error) {
	if marks.IsEmpty() {
		return api.MarkEffect{}, nil
	}
	harm, err := v.exposures(ctx)
	if err != nil {
		return optional, err
	}
	if len(harm) == 0 {
		return v.optional, nil
	}
	for _, g := range slices.Sorted(maps.Keys(harm)) {
		optional = marks.Judge(g, harm[g])
		if optional.Level != api.MarkOptional {
			return api.MarkEffect{}, nil
		}
	}
	optional.Without = api.Critical
	return optional, nil
}

// exposures returns the endpoints of each group at which the failures of a case are more than strays.
func (v *review) exposures(ctx context.Context) (map[binnacle.Group][]importance.Exposure, error) {
	// The rules of backends look back this far.
	const recent = 2 * time.Minute

	since := v.until().Add(-recent)
	routes := map[binnacle.Group]map[string]bool{v.group: nil}
	if v.backend != "" {
		var err error
		if routes, err = v.routesWithFailedCalls(ctx, since); err != nil {
			return nil, err
		}
	}
	harm := map[binnacle.Group][]importance.Exposure{}
	for g, failing := range routes {
		traffic, err := failures.Survey(ctx, v.reader(), failures.Scope{Group: g}, since, v.until())
		if err != nil {
			return nil, err
		}
		for _, at := range traffic[0].Worst(0, func(_ api.IncidentEndpoint, c *failures.Counts) float64 { return c.All }) {
			counts := traffic[0][at]
			x := importance.Exposure{Method: at.Method, Route: at.Route}
			switch hasFailed := counts.Failed > 0 && counts.Failed >= threshold/2*counts.Requests; {
			case v.backend == "" && !hasFailed, v.backend != "" && !failing[at.Route]:
				continue
			case !hasFailed:
				x.Lacks = []binnacle.BackendID{v.backend}
			}
			harm[g] = append(harm[g], x)
		}
	}
	return harm, nil
}

// routesWithFailedCalls returns those of each group at which more than strays of the calls to the backend have failed.
func (v *review) routesWithFailedCalls(ctx context.Context, since time.Time) (map[binnacle.Group]map[string]bool, error) {
	q := tally.Query{By: tally.ByGroup | tally.ByEndpoint, Since: since, Until: v.until()}
	q.Calls = true
	q.Backend = filter.Is(v.backend)
	if !v.isOfAnyGroup {
		q.Group = filter.OfGroup(v.group)
	}
	calls, err := v.reader().Read(ctx, q)
	routes := map[binnacle.Group]map[string]bool{}
	for k, row := range calls.Rows {
		if failed := row.Outcomes[binnacle.Error]; failed == 0 || failed < threshold/2*row.Requests() {
			continue
		}
		if routes[k.Group] == nil {
			routes[k.Group] = map[string]bool{}
		}
		routes[k.Group][k.Route] = true
	}
	return routes, err
}
