//go:build slow && !race

package truth

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/testing/panelsteps"
)

// A viewing is one dashboard, opened with one range and all values of its variables.
type viewing struct {
	*world
	name      string
	dashboard grafana.Dashboard
	span      time.Duration
	// lines keeps the results of trueLines, which many panels share.
	lines map[string]map[string]*trueLine
}

func (v viewing) compare() {
	for _, p := range v.dashboard.Panels {
		if p.Type == "row" {
			continue
		}
		if err := v.comparePanel(p); err != nil {
			v.t.Errorf("%s over %v, %q: %v", v.name, v.span, p.Title, err)
		}
	}
	v.wantMark("incident.started", endedFrom)
	v.wantMark("incident.ended", endedUntil)
	v.wantMark("incident.started", lastingFrom)
	v.wantMark("node.down node.unreachable", lostAt)
}

// compareOwnRate asks as a team's own panel does, which has only the interval of the data source.
func (v viewing) compareOwnRate() {
	q := grafana.Target{Expr: "sum(rate(http_server_duration_count[$__rate_interval]))"}
	if err := v.compareQuery(grafana.Panel{}, q, parseClaim("rate all requests")); err != nil {
		v.t.Errorf("%s: %v", q.Expr, err)
	}
}

func (v viewing) stepsOf(p grafana.Panel, q grafana.Target) panelsteps.Query {
	return panelsteps.Query{Range: cmp.Or(panelsteps.Duration(p.TimeFrom), v.span), MaxDataPoints: p.MaxDataPoints, PanelInterval: p.Interval, Interval: q.Interval}
}

// ask returns the answer to a query, and its first and last step.
func (v viewing) ask(p grafana.Panel, q grafana.Target) (m promql.Matrix, first, last time.Time) {
	steps := v.stepsOf(p, q)
	expr := steps.Fill(q.Expr)
	for _, variable := range v.dashboard.Templating.List {
		expr = strings.ReplaceAll(expr, "$"+variable.Name, variable.AllValue)
	}
	store := v.manager.view.Metrics
	now := time.Now()
	if q.Instant {
		vector, err := store.Query(v.t.Context(), expr, now)
		v.check(err)
		for _, s := range vector {
			m = append(m, promql.Series{Metric: s.Metric, Floats: []promql.FPoint{{T: s.T, F: s.F}}})
		}
		return m, now, now
	}
	first, last = steps.Ends(now)
	m, err := store.QueryRange(v.t.Context(), expr, first, last, steps.Step())
	v.check(err)
	return m, first, last
}

func (v viewing) comparePanel(p grafana.Panel) error {
	claims, isKnown := panelClaims[v.name+"/"+p.Title]
	if !isKnown {
		claims, isKnown = panelClaims[p.Title]
	}
	if isKnown && len(claims) == 0 {
		return nil
	}
	m, _, _ := v.ask(p, p.Targets[0])
	text := p.FieldConfig.Defaults.NoValue
	saysWhy := len(v.stocks) == 0 && strings.Contains(text, "No stock KrakenD")
	switch {
	case len(m) == 0 && !saysWhy:
		return fmt.Errorf("it is empty, and says %q", text)
	case p.Title == "Nodes lost":
		return wantTile(m, 1)
	case p.Title == "Open incidents":
		return wantTile(m, len(v.currentIncidents()))
	case p.Title == "Incidents":
		return v.compareIncidents(m)
	case len(claims) != len(p.Targets):
		return errors.New("say in panelClaims what it shows")
	}
	var errs []error
	for i, q := range p.Targets {
		errs = append(errs, v.compareQuery(p, q, parseClaim(claims[i])))
	}
	return errors.Join(errs...)
}

func wantTile(m promql.Matrix, want int) error {
	if got := m[0].Floats[len(m[0].Floats)-1].F; got != float64(want) {
		return fmt.Errorf("got %v; want %d", got, want)
	}
	return nil
}

// currentIncidents returns the start of each incident of the traffic that has not ended, as its summary words it.
func (v viewing) currentIncidents() (starts []string) {
	all, err := v.manager.incidents.List(v.t.Context(), v.begin, time.Time{})
	v.check(err)
	for _, in := range all {
		isOfTraffic := in.Kind != api.IncidentOther && in.Kind != api.IncidentAlert
		if isOfTraffic && in.Until.IsZero() && in.Severity != "info" {
			starts = append(starts, in.Since.UTC().Format("15:04 UTC"))
		}
	}
	return starts
}

func (v viewing) compareIncidents(rows promql.Matrix) error {
	starts := v.currentIncidents()
	isMissing := func(start string) bool { return !strings.Contains(rows.String(), start) }
	if len(rows) != len(starts) || slices.ContainsFunc(starts, isMissing) {
		return fmt.Errorf("got %v; want the incidents of %v", rows, starts)
	}
	return nil
}

func (v viewing) compareQuery(p grafana.Panel, q grafana.Target, c claim) error {
	m, first, last := v.ask(p, q)
	mayHide := time.Hour
	if c.selection == "failed" || c.selection == "unserved" {
		mayHide = 15 * time.Minute
	}
	if time.Since(last) > mayHide {
		return fmt.Errorf("it hides the last %v", time.Since(last))
	}
	steps := v.stepsOf(p, q)
	window := steps.Window()
	if p.Type == "table" && !strings.HasSuffix(p.Title, " now") {
		window = v.span
	}
	shown := shownValues(m, c)
	onlyStock := v.name == "stock"
	key := fmt.Sprint(c.selection, c.ofCalls, c.labels, onlyStock)
	if v.lines[key] == nil {
		v.lines[key] = v.trueLines(c, onlyStock)
	}
	for at := first; !at.After(last); at = at.Add(steps.Step()) {
		if err := compareStep(shown[at.UnixMilli()], v.lines[key], c, at.Sub(v.begin), window); err != nil {
			return fmt.Errorf("query %s after %v: %w", q.RefID, at.Sub(v.begin), err)
		}
	}
	return nil
}

// shownValues returns the numbers of an answer by time and line. A heatmap counts as the sum of its cells.
func shownValues(m promql.Matrix, c claim) map[int64]map[string]float64 {
	shown := map[int64]map[string]float64{}
	for _, s := range m {
		name := ""
		for _, l := range c.labels {
			name += s.Metric.Get(claimLabels[l].name)
			if l == "backend" && s.Metric.Has("server_port") {
				name += ":" + s.Metric.Get("server_port")
			}
			name += " "
		}
		points := slices.DeleteFunc(slices.Clone(s.Floats), func(p promql.FPoint) bool { return math.IsNaN(p.F) })
		for _, p := range s.Histograms {
			points = append(points, promql.FPoint{T: p.T, F: p.H.Count})
		}
		for _, p := range points {
			if shown[p.T] == nil {
				shown[p.T] = map[string]float64{}
			}
			shown[p.T][name] += p.F
		}
	}
	return shown
}

// compareStep wants each value to be true. A line may be left out if it is 0, or if ten others are as high.
func compareStep(shown map[string]float64, lines map[string]*trueLine, c claim, end, window time.Duration) error {
	const topLines = 10
	for name, got := range shown {
		if lines[name] == nil && got != 0 {
			return fmt.Errorf("%q: got %v; want no such line", name, got)
		}
	}
	isInFirstExport := end.Abs() <= time.Minute // Its requests are spread from the start of the gateway.
	if isInFirstExport || len(shown) == 0 && end < 0 {
		return nil
	}
	mayLack := 0.0
	if len(shown) >= topLines {
		mayLack = slices.Sorted(maps.Values(shown))[len(shown)-topLines]
	}
	for name, line := range lines {
		low, high := line.allowed(c.figure, end, window)
		got, isShown := shown[name]
		switch {
		case !isShown && low > mayLack:
			return fmt.Errorf("%q is missing; want %.4g to %.4g", name, low, high)
		case isShown && (got < low || got > high):
			return fmt.Errorf("%q: got %.4g; want %.4g to %.4g", name, got, low, high)
		}
	}
	return nil
}

// wantMark wants an annotation of one of some kinds within a minute of a time.
func (v viewing) wantMark(kinds string, after time.Duration) {
	var got []time.Duration
	for _, a := range v.dashboard.Annotations.List {
		m, _, _ := v.ask(grafana.Panel{}, grafana.Target{Expr: a.Expr, Interval: a.Step})
		for _, s := range m {
			if slices.Contains(strings.Fields(kinds), s.Metric.Get("kind")) {
				got = append(got, time.UnixMilli(int64(s.Floats[0].F)).Sub(v.begin))
			}
		}
	}
	if !slices.ContainsFunc(got, func(at time.Duration) bool { return (at - after).Abs() <= time.Minute }) {
		v.t.Errorf("%s over %v: got marks of %s after %v; want one after %v", v.name, v.span, kinds, got, after)
	}
}
