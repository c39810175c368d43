package history

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file has what records say of the marks of vital and optional endpoints.

// SetExposures keeps as many as a record lists.
func (r *Record) SetExposures(all []importance.Exposure) {
	r.Exposures = slices.Clip(all[:min(len(all), harm.MaxListed)])
	r.ExposureCount = len(all)
}

// Unmarked returns the severity that an episode has without marks.
func (r *Record) Unmarked() api.Severity { return cmp.Or(r.Marked.Without, r.Severity) }

// present returns the severity of an episode as it is shown. That of the record never falls.
func (r *Record) present() api.Severity {
	if r.Marked.Lowered && r.Until.IsZero() {
		return api.Warning
	}
	return r.Severity
}

// wasCritical reports whether an episode was critical, or would have been without marks.
func (r *Record) wasCritical() bool {
	return r.Severity == api.Critical || slices.ContainsFunc(r.AllParts(), func(p Record) bool { return p.Unmarked() == api.Critical })
}

// markedOf returns what marks have done to a whole incident with a severity. Its episodes that last decide, or else all.
func (r *Record) markedOf(severity api.Severity) (effect api.MarkEffect) {
	var without api.Severity
	for _, p := range r.AllParts() {
		if p.Until.IsZero() != r.Until.IsZero() {
			continue
		}
		if p.present() == severity && effect.Level == "" {
			effect = p.Marked
		}
		if alerting.Worse(p.Unmarked(), without) {
			without = p.Unmarked()
		}
	}
	if without == severity && !effect.Lowered {
		return api.MarkEffect{}
	}
	return effect
}

// SeverityWith returns the severity that an incident would have had with some marks. isSure is false if it has harmed
// more endpoints than its record lists.
func (r *Record) SeverityWith(marks importance.Table) (worst api.Severity, isSure bool) {
	isSure = true
	for _, p := range r.AllParts() {
		severity := p.Unmarked()
		listed, isWhole := p.exposures()
		switch level := marks.Judge(r.Group, listed).Level; {
		case r.IsUnreported() || p.Kind == api.IncidentBurn:
		case level == api.MarkVital:
			severity = api.Critical
		case level == api.MarkOptional && isWhole && len(r.Objectives) == 0:
			severity = api.Warning
		case !isWhole && (severity == api.Warning || level == api.MarkOptional):
			isSure = false
		}
		if alerting.Worse(severity, worst) {
			worst = severity
		}
	}
	return worst, isSure
}

// BeyondMark returns the endpoints that keep an incident from being optional, if a new mark covers others of it.
func (r *Record) BeyondMark(before, after importance.Table) (others []string) {
	var isCovered bool
	for _, p := range r.AllParts() {
		listed, _ := p.exposures()
		for i, x := range listed {
			isOptional := func(marks importance.Table) bool {
				return marks.Judge(r.Group, listed[i:i+1]).Level == api.MarkOptional
			}
			if isOptional(after) {
				isCovered = isCovered || !isOptional(before)
			} else if x.Route != "" && p.Unmarked() == api.Critical {
				others = append(others, x.Method+" "+x.Route)
			}
		}
	}
	if !isCovered {
		return nil
	}
	return others
}

// exposures returns those of an episode. Versions up to 0.9 have stored only one share for all its endpoints.
func (r *Record) exposures() (listed []importance.Exposure, isWhole bool) {
	if r.Exposures != nil {
		return r.Exposures, len(r.Exposures) >= r.ExposureCount
	}
	var each importance.Exposure
	hasLasted := r.Until.IsZero() || r.Until.Sub(r.Since) >= importance.VitalTime
	each.IsSustained = hasLasted && r.Size.Share >= importance.VitalShare && r.Kind != api.IncidentNoTraffic
	if r.Wording.HarmKind(r.Kind) == api.HarmIncomplete {
		each.Lacks = r.Backends
	}
	for _, e := range r.Endpoints {
		each.Method, each.Route = e.Method, e.Route
		listed = append(listed, each)
	}
	return listed, len(r.Endpoints) >= r.EndpointCount
}
