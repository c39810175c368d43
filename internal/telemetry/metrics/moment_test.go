package metrics

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
)

func TestQueriesOfOneMomentShareOnlyEqualReads(t *testing.T) {
	s := openStore(t, withHistory)
	end := time.Now().Truncate(10 * time.Second).Add(-10 * time.Second)
	start := end.Add(-6 * time.Minute)
	for step := range uint64(36) {
		for i, group := range []binnacle.Group{"edge", "inner"} {
			md, ms := gateway(string(group))
			at := start.Add(time.Duration(step+1) * 10 * time.Second)
			for status, n := range map[string]uint64{"200": step * step, "500": step / 3 * uint64(i+1)} {
				exponential(ms, binnacle.MetricServerDuration, start, at, 3, -40, []uint64{n + 1}, float64(n)/32, "http.route", "/", "http.response.status_code", status)
			}
			write(t, s, binnacle.Origin{Managed: true, Node: binnacle.NodeID(group), Group: group, Revision: 1}, md)
		}
	}
	const requests = binnacle.RollupGroup + "_count"
	moment := ForOneMoment(t.Context())
	for query, lines := range map[string]int{
		`sum by (group) (rate(` + requests + `{outcome="error"}[5m])) / sum by (group) (rate(` + requests + `[5m]))`: 2,
		`sum by (group, outcome) (increase(` + requests + `[2m]))`:                                                   4,
		`sum by (group, outcome) (increase(` + requests + `{outcome!="error"}[2m]))`:                                 2,
		`sum by (outcome) (increase(` + requests + `{group="inner"}[2m]))`:                                           2,
		`sum by (outcome) (increase(` + requests + `{group="edge",outcome=~"e.*"}[2m]))`:                             1,
		`sum by (group) (increase(` + requests + `[2m] offset 1m))`:                                                  2,
		`sum(increase(` + requests + `[2m])) > 0 and vector(1)`:                                                      1,
		`sum(increase(` + requests + `[2m])) < 0 and vector(1)`:                                                      0,
		`sum(increase(` + requests + `[2m])) > 0 and vector(1) < 0`:                                                  0,
		`vector(0) > 0 and vector(1) or vector(2)`:                                                                   1,
	} {
		// The cache of answers tells these apart by the space.
		alone, err := s.Query(t.Context(), query, end)
		shared, sharedErr := s.Query(moment, query+" ", end)
		for _, v := range []promql.Vector{alone, shared} {
			slices.SortFunc(v, func(a, b promql.Sample) int { return labels.Compare(a.Metric, b.Metric) })
		}
		if err != nil || sharedErr != nil || len(alone) != lines || fmt.Sprint(alone) != fmt.Sprint(shared) {
			t.Errorf("%s: got %v, %v with shared reads, and %v, %v without; want the same %d lines", query, shared, sharedErr, alone, err, lines)
		}
	}
}
