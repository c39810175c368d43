package measure

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
)

// withOverflow answers for a gateway that exceeded its series limit. Its
// overflow series has neither a method nor a route.
type withOverflow struct{ Telemetry }

func (withOverflow) Query(_ context.Context, expr string, _ time.Time) (promql.Vector, error) {
	if !strings.Contains(expr, "sum by") {
		return promql.Vector{{F: 0.1}}, nil
	}
	return promql.Vector{
		{F: 0.2, Metric: labels.FromStrings(labelMethod, "GET", labelRoute, "/a")},
		{F: 0.3, Metric: labels.FromStrings(labelMethod, "GET")},
		{F: 0.4},
	}, nil
}

func TestOverflowSeriesDoesNotReplaceTheTotal(t *testing.T) {
	r, cohort := NewReader(withOverflow{}), Cohort{Group: "g", Revision: 1}
	got, err := r.quantiles(t.Context(), cohort, time.Minute, time.Now())
	if want := map[string][2]float64{"": {0.1, 0.1}, "GET /a": {0.2, 0.2}}; err != nil || !maps.Equal(got, want) {
		t.Errorf("quantiles: got %v, %v; want %v", got, err, want)
	}
	peaks, err := r.peakErrors(t.Context(), cohort, peakWindows[0], time.Now())
	if err != nil || len(peaks) != 1 || peaks[0].All != 0.1 || peaks[0].Endpoints["GET /a"] != 0.2 {
		t.Errorf("peakErrors: got %v, %v; want one peak of 0.1 for all traffic", peaks, err)
	}
}
