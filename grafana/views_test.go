package grafana

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
)

// view is a range of time, and the interval to which Grafana rounds an 800th of it.
type view struct{ span, interval time.Duration }

var views = []view{{15 * time.Minute, time.Second}, {time.Hour, 5 * time.Second}, {6 * time.Hour, 30 * time.Second}, {7 * 24 * time.Hour, 15 * time.Minute}}

// of returns the view of a panel, which may ask for fewer points.
func (v view) of(p Panel) view {
	if p.MaxDataPoints > 0 {
		v.interval = v.span / time.Duration(p.MaxDataPoints)
	}
	return v
}

// request returns a query as Grafana sends it, with all values of its variables, and its step.
func (v view) request(t testing.TB, q Target) (expr string, step time.Duration) {
	scrape, err := time.ParseDuration(cmp.Or(q.Interval, "10s")) // the data source's timeInterval
	if err != nil {
		t.Fatal(err)
	}
	step = max(v.interval, scrape)
	return Substitute(strings.NewReplacer(
		"$__rate_interval", model.Duration(max(step+scrape, 4*scrape)).String(), "$__interval_ms", fmt.Sprint(step.Milliseconds()), "$__interval", model.Duration(step).String(),
		"$__range_s", fmt.Sprint(v.span.Seconds()), "$__range", model.Duration(v.span).String(),
	).Replace(q.Expr)), step
}

// ask runs a query for one value of each variable, and returns its series and the number of steps.
func (w *week) ask(t testing.TB, v view, q Target) (promql.Matrix, int) {
	t.Helper()
	q.Expr = strings.NewReplacer("$node", "n-1", "$backend", "billing", "$endpoint", "/a", "$route", "/c", "$service", "krakend").Replace(q.Expr)
	expr, step := v.request(t, q)
	start := w.end.Add(-v.span)
	if q.Instant {
		start = w.end
	}
	m, err := w.store.QueryRange(t.Context(), expr, start, w.end, step)
	if err != nil {
		t.Fatal(err)
	}
	return m, int(w.end.Sub(start)/step) + 1
}

func checkValues(m promql.Matrix, steps int, want float64) error {
	sums := map[int64]float64{}
	for _, s := range m {
		if le := s.Metric.Get("le"); le != "" && le != "+Inf" { // buckets are cumulative
			continue
		}
		for _, p := range s.Floats {
			sums[p.T] += p.F
		}
		for _, p := range s.Histograms {
			sums[p.T] += p.H.Count
		}
	}
	if len(sums) != steps {
		return fmt.Errorf("%d of %d steps have data", len(sums), steps)
	}
	for at, got := range sums {
		if math.IsNaN(got) || math.Abs(got-want) > 0.02*want { // the width of a bucket
			return fmt.Errorf("got %v at %v; want %v", got, time.UnixMilli(at), want)
		}
	}
	return nil
}
