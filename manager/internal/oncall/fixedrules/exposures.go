package fixedrules

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

// expose notes what marks ask about the recent failures of an alert. Without any, the last ones stay. Those that
// cannot be read are not known to be optional.
func (l *look) expose(ctx context.Context, hasMarks bool) (err error) {
	var harm map[binnacle.Group][]importance.Exposure
	if hasMarks {
		harm, err = l.exposures(ctx)
	}
	if len(harm) > 0 || err != nil || !hasMarks {
		l.last.Exposures = harm
	}
	l.last.HasExposures = true
	return err
}

// exposures returns the endpoints of each group at which the failures of an alert are more than strays.
func (l *look) exposures(ctx context.Context) (map[binnacle.Group][]importance.Exposure, error) {
	// The rules of backends look back this far.
	const recent = 2 * time.Minute

	since := l.until().Add(-recent)
	routes := map[binnacle.Group]map[string]bool{l.Group: nil}
	if l.Backend != "" {
		var err error
		if routes, err = l.routesWithFailedCalls(ctx, since); err != nil {
			return nil, err
		}
	}
	harm := map[binnacle.Group][]importance.Exposure{}
	for g, failing := range routes {
		traffic, err := failures.Survey(ctx, l.reader, failures.Scope{Group: g}, since, l.until())
		if err != nil {
			return nil, err
		}
		for _, at := range traffic[0].Worst(0, func(_ api.IncidentEndpoint, c *failures.Counts) float64 { return c.All }) {
			counts := traffic[0][at]
			x := importance.Exposure{Method: at.Method, Route: at.Route}
			switch hasFailed := counts.Failed > 0 && counts.Failed >= threshold/2*counts.Requests; {
			case l.Backend == "" && !hasFailed, l.Backend != "" && !failing[at.Route]:
				continue
			case !hasFailed:
				x.Lacks = []binnacle.BackendID{l.Backend}
			}
			harm[g] = append(harm[g], x)
		}
	}
	return harm, nil
}

// routesWithFailedCalls returns those of each group at which more than strays of the calls to the backend have failed.
func (l *look) routesWithFailedCalls(ctx context.Context, since time.Time) (map[binnacle.Group]map[string]bool, error) {
	q := tally.Query{By: tally.ByGroup | tally.ByEndpoint, Since: since, Until: l.until()}
	q.Calls = true
	q.Backend = filter.Is(l.Backend)
	if !l.IsOfAnyGroup {
		q.Group = filter.OfGroup(l.Group)
	}
	calls, err := l.reader.Read(ctx, q)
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
