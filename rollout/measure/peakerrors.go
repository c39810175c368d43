package measure

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// peakWindows are the window lengths for which peak error rates are read. The shortest
// spans three roll-ups of a group that is not in a bake.
var peakWindows = [...]time.Duration{30 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute}

// peakErrorQuery is PromQL for the highest share of errors in any window as long as
// length, within the period over. by is an optional grouping clause.
func peakErrorQuery(by, selector string, length, over time.Duration) string {
	served := func(more string) string {
		return fmt.Sprintf(`sum %s(histogram_count(increase(%s,%s[%s])))`, by, selector[:len(selector)-1], more+"}", promDuration(length))
	}
	return fmt.Sprintf(`max_over_time((%s / %s)[%s:10s])`,
		served(fmt.Sprintf(`%s=%q`, binnacle.LabelOutcome, binnacle.Error.String())),
		served(fmt.Sprintf(`%s!=%q`, binnacle.LabelOutcome, binnacle.Limited.String())), promDuration(over))
}

// routesWithErrors returns a regular expression for the routes that can have a peak within a window, or "".
// Looking for one at each endpoint of a wide fleet takes longer than a gate may.
func (r *Reader) routesWithErrors(ctx context.Context, s Cohort, window time.Duration, at time.Time) (string, error) {
	failed := s.endpoints(fmt.Sprintf(",%s=%q", binnacle.LabelOutcome, binnacle.Error.String()))
	v, err := r.t.Query(ctx, fmt.Sprintf("sum by (%s) (histogram_count(increase(%s[%s]))) > 0", labelRoute, failed, promDuration(window+peakWindows[len(peakWindows)-1])), at)
	var routes []string
	for _, x := range v {
		routes = append(routes, regexp.QuoteMeta(x.Metric.Get(labelRoute)))
	}
	return strings.Join(routes, "|"), err
}

// peakErrors reads a cohort's peak error rates within the window that ends at the given
// time.
func (r *Reader) peakErrors(ctx context.Context, s Cohort, window time.Duration, at time.Time) ([]gate.Spell, error) {
	routes, err := r.routesWithErrors(ctx, s, window, at)
	if err != nil {
		return nil, err
	}
	var out []gate.Spell
	for _, length := range peakWindows {
		if length > window {
			break
		}
		w := gate.Spell{Seconds: length.Seconds(), Endpoints: map[string]float64{}}
		total := peakErrorQuery("", s.longRange(), length, window)
		queries := []string{total}
		if routes != "" {
			queries = append(queries, peakErrorQuery(fmt.Sprintf("by (%s, %s) ", labelMethod, labelRoute), s.endpoints(fmt.Sprintf(",%s=~%q", labelRoute, routes)), length, window))
		}
		for _, expr := range queries {
			v, err := r.t.Query(ctx, expr, at)
			if err != nil {
				return nil, err
			}
			for _, x := range v {
				share := min(x.F, 1)
				switch name := endpointName(x.Metric); {
				case math.IsNaN(share) || share <= 0:
				case name != "":
					w.Endpoints[name] = share
				case expr == total:
					w.All = share
				}
			}
		}
		out = append(out, w)
	}
	return out, nil
}
