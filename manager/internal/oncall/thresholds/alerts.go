package thresholds

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file makes the alerts of thresholds, and their words.

const (
	// warnAfter is how long a verdict can be suspended before receivers hear of that.
	warnAfter = 15 * time.Minute
	// catchUpWithin is how long after a start gateways may still deliver what the manager has missed.
	catchUpWithin = 90 * time.Second
)

// Raised returns the alerts that fire.
func (s *Service) Raised() (alerts []api.Alert) {
	judged := *s.judged.Load()
	for _, id := range slices.Sorted(maps.Keys(judged)) {
		w := judged[id]
		if w.course.fires() {
			alerts = append(alerts, w.alert())
		}
		isBlind := !w.course.unknownSince.IsZero() && w.course.at.Sub(w.course.unknownSince) >= warnAfter
		if isBlind && time.Since(s.started) >= catchUpWithin {
			alerts = append(alerts, w.warning())
		}
	}
	return alerts
}

// routes returns the endpoints that its filters name.
func (r record) routes() []filter.Endpoint {
	f, _ := filter.Parse(r.params()) // They have passed the check.
	for i := range f.Route.Only {
		if f.Route.Only[i].Method == "" {
			f.Route.Only[i].Method = f.Method.Single()
		}
	}
	return f.Route.Only
}

func (w *watch) labels(rule string, severity api.Severity) map[string]string {
	labels := map[string]string{"alertname": rule, "severity": string(severity), binnacle.LabelJob: binnacle.ServiceManager, alerting.LabelThreshold: w.ID}
	if w.Group != "" {
		labels[binnacle.LabelGroup] = string(w.Group)
	}
	if routes := w.routes(); len(routes) == 1 && !routes[0].IsPrefix {
		labels[tally.LabelRoute] = routes[0].Route
		if routes[0].Method != "" {
			labels[tally.LabelMethod] = routes[0].Method
		}
	}
	return labels
}

func (w *watch) alert() api.Alert {
	annotations := map[string]string{"summary": w.breach, alerting.AnnotationName: w.title(), alerting.AnnotationLink: w.link()}
	if w.course.last == unknown {
		annotations["description"] = "Some counts are missing, so it cannot end."
	}
	return api.Alert{
		Labels: w.labels(alerting.ThresholdRule, w.Severity), Since: w.course.firingSince.UTC(),
		Annotations: annotations,
	}
}

func (w *watch) warning() api.Alert {
	return api.Alert{
		Labels: w.labels(alerting.ThresholdSuspendedRule, api.Warning), Since: w.course.unknownSince.UTC(),
		Annotations: map[string]string{
			"summary":               "no verdict on “" + w.title() + "”",
			"description":           "Counts of the gateways are missing, so this threshold can neither fire nor end.",
			alerting.AnnotationLink: w.link(),
		},
	}
}

// finding says what the last window has, as in "3 requests at POST /checkout in 5m, below 10".
func (w *watch) finding() string {
	c := w.Condition
	hits, requests := uint64(math.Round(w.seen.hits)), words.Count(uint64(math.Round(w.seen.requests)), "request")
	var what string
	switch {
	case c.Quantile() > 0:
		what = c.Measure + " of about " + c.Round(*w.value)
	case c.Measure == api.MeasureShare:
		what = c.Round(*w.value) + " of " + requests + " " + outcomeOf(c.Of)
	default:
		what = strings.TrimSpace(words.Count(hits, "request") + " " + outcomeOf(c.Of))
	}
	text := fmt.Sprintf("%s%s in %s, %s %s", what, w.place(), c.WindowText(), c.Comparison, c.Format(c.Value))
	if w.Name != "" {
		return w.Name + " – " + text
	}
	return text
}

func outcomeOf(of string) string {
	switch {
	case isStatus(of):
		return "with status " + of
	case of == "client_error":
		return "with a client error"
	}
	return of
}

// title returns words for it that stay the same while its value changes.
func (r record) title() string { return cmp.Or(r.Name, r.text()) }

// text returns the condition with its traffic.
func (r record) text() string { return r.Condition.String() + r.place() }

// place returns words such as " at POST /checkout, not node gw-1", or "" for all requests.
func (r record) place() string {
	var names []string
	for _, e := range r.routes() {
		name := e.String()
		if e.IsPrefix {
			name += "*"
		}
		names = append(names, name)
	}
	params := r.params()
	params.Del(filter.Route)
	params.Del(filter.RoutePrefix)
	if len(names) > 0 && len(params[filter.Method]) == 1 {
		params.Del(filter.Method)
	}
	var text string
	if len(names) > 0 {
		text = " at " + words.And(names)
	}
	var others []string
	for _, name := range slices.Sorted(maps.Keys(params)) {
		others = append(others, strings.ReplaceAll(name, "_", " ")+" "+strings.Join(params[name], " or "))
	}
	if len(others) > 0 {
		text += " (" + strings.Join(others, ", ") + ")"
	}
	return text
}

// link returns the path of its traffic in the web UI.
func (r record) link() string {
	params := r.params()
	params.Set(filter.Group, filter.GroupText(r.Group))
	if isStatus(r.Condition.Of) && r.Condition.Measure == api.MeasureRequests && !params.Has(filter.StatusCode) {
		params.Set(filter.StatusCode, r.Condition.Of)
	}
	params.Set("w", "1h")
	if r.Condition.Length() > 30*time.Minute {
		params.Set("w", "24h")
	}
	return "/traffic?" + params.Encode()
}
