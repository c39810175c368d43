package notifications

import (
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/fixedrules"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
)

// This file is about the alerts of fixed rules. Programs get one until its failures have ceased. People and the status
// get the incident that was made of those.

// afterMarks returns an alert that fires with the severity that the marks leave it. It reports false until that is
// known, and once its failures have ceased.
func (d *decider) afterMarks(a api.Alert) (_ api.Alert, fires bool) {
	rule, isFixed := fixedrules.RuleOf(a)
	f, isFound := d.Incidents.Steady.ByRule[rule]
	switch {
	case !isFixed, !isFound && d.Incidents.Steady.Lacks(rule):
		return a, true
	case !d.Marks.IsEmpty() && !f.HasExposures && !d.before.paged[rule]:
		return a, false
	case d.leniencyOf(rule).Level != "":
		a = withSeverity(a, api.Warning)
	default:
		d.list.paged[rule] = true
	}
	return a, !f.HasCeased
}

// leniencyOf is set if the failures of a rule harm only optional endpoints. An alert that has fired as critical stays
// so, because a warning in its place would resolve it.
func (d *decider) leniencyOf(rule episodes.Rule) (effect api.MarkEffect) {
	exposures := d.Incidents.Steady.ByRule[rule].Exposures
	for _, g := range slices.Sorted(maps.Keys(exposures)) {
		effect = d.Marks.Judge(g, exposures[g])
		if effect.Level != api.MarkOptional || d.before.paged[rule] {
			return api.MarkEffect{}
		}
		effect.Without = api.Critical
	}
	return effect
}

// steadyOf is accountOf for these alerts. One whose traffic cannot be read keeps the words of its rule.
func (d *decider) steadyOf(a api.Alert) (api.Incident, bool) {
	rule, isFixed := fixedrules.RuleOf(a)
	if !isFixed {
		return api.Incident{}, false
	}
	in := d.Incidents.Steady.Incidents[rule].Incident
	if effect := d.leniencyOf(rule); effect.Level != "" && in.Severity == api.Critical {
		in.Severity, in.Marked = api.Warning, effect
		in.Brief = brief.Note(in.Brief, wording.Marked(&in))
		in.Summary = brief.Summary(&in, in.Brief)
	}
	return in, len(in.Summary) > 0 || !d.Incidents.Steady.Lacks(rule)
}

// harmsBehind returns the incidents that explain an alert.
func (d *decider) harmsBehind(a api.Alert) (harms []silences.Harm) {
	for i, in := range d.list.Current {
		if alerting.IsCovered(a, d.list.Current[i:i+1]) {
			harms = append(harms, d.harmOf(in))
		}
	}
	if in, _ := d.steadyOf(a); len(in.Summary) > 0 {
		rule, _ := fixedrules.RuleOf(a)
		own := silences.Harm{Incident: in, AllEndpoints: in.Endpoints}
		for _, reason := range d.Incidents.Steady.ByRule[rule].Reasons {
			own.AllBackends = append(own.AllBackends, reason.Backend)
		}
		harms = append(harms, own)
	}
	return harms
}

// tellsOf reports whether a rule has an incident in a group that lasts.
func (d *decider) tellsOf(rule episodes.Rule, g binnacle.Group) bool {
	in := d.Incidents.Steady.Incidents[rule]
	return in.Lasts() && slices.Contains(in.Groups, g)
}

// repeatsBackend reports whether the alert of a group only repeats the incident of a backend.
func (d *decider) repeatsBackend(a api.Alert) bool {
	const mostBlamed = 0.8

	rule, isFixed := fixedrules.RuleOf(a)
	if !isFixed || rule.Backend != "" || d.Incidents.Steady.Incidents[rule].Severity != api.Critical {
		return false
	}
	var all float64
	byBackend := map[binnacle.BackendID]float64{}
	for _, r := range d.Incidents.Steady.ByRule[rule].Reasons {
		all += r.N
		byBackend[r.Backend] += r.N
	}
	covers := func(other episodes.Rule) bool {
		isAsSevere := d.leniencyOf(rule).Level != "" || d.leniencyOf(other).Level == ""
		return other.Backend != "" && byBackend[other.Backend] >= mostBlamed*all && d.tellsOf(other, rule.Group) && isAsSevere
	}
	for b := range byBackend {
		if covers(episodes.Rule{Group: rule.Group, Backend: b}) || covers(episodes.Rule{Backend: b, IsOfAnyGroup: true}) {
			return true
		}
	}
	return false
}

// followFixedRules lists the inquiries and the lines of the status.
func (d *decider) followFixedRules() {
	all := map[episodes.Rule]fixedrules.Inquiry{}
	ask := func(a api.Alert, fires, isRaised bool) {
		if rule, isFixed := fixedrules.RuleOf(a); isFixed {
			q := all[rule]
			if fires || q.Alert.Labels == nil {
				q.Alert = a
			}
			all[rule] = fixedrules.Inquiry{Alert: q.Alert, Fires: fires, IsRaised: isRaised, IsOpen: q.IsOpen || !isRaised}
		}
	}
	for _, c := range d.Recipients.Conversations {
		if c.IsOpen && c.Readers == alerting.People {
			ask(c.Alert, false, false)
		}
	}
	for i, a := range slices.Concat(d.Rules.Pending, d.Rules.Firing) {
		ask(a, i >= len(d.Rules.Pending), true)
	}
	for rule, q := range all {
		isCovered := alerting.IsCovered(q.Alert, d.list.Current)
		if _, hasAccount := d.steadyOf(q.Alert); q.Fires && !hasAccount && !isCovered {
			d.list.Lines = append(d.list.Lines, lineOfAlert(q.Alert))
		}
		q.IsCovered = isCovered || d.yields(rule, all)
		all[rule] = q
	}
	d.list.Inquiries = all
	for rule, in := range d.Incidents.Steady.Incidents {
		a := d.Incidents.Steady.ByRule[rule].Alert
		if isAdvice := in.Severity == api.Warning; in.Lasts() && (isAdvice || !d.isCovered(a)) {
			account, _ := d.steadyOf(a)
			d.list.Lines = append(d.list.Lines, lineOf(a, account))
		}
	}
	for rule := range d.before.paged {
		if all[rule].IsRaised || d.Incidents.Steady.Incidents[rule].Lasts() {
			d.list.paged[rule] = true
		}
	}
}

// yields reports whether the other rule for the same backend tells of the failures. The rule for each group takes
// precedence, unless people have heard the other one already.
func (d *decider) yields(rule episodes.Rule, all map[episodes.Rule]fixedrules.Inquiry) bool {
	if !rule.IsOfAnyGroup {
		return rule.Backend != "" && d.tellsOf(episodes.Rule{Backend: rule.Backend, IsOfAnyGroup: true}, rule.Group)
	}
	for other, q := range all {
		if q.IsRaised && !other.IsOfAnyGroup && other.Backend == rule.Backend {
			return true
		}
	}
	return false
}

func lineOfAlert(a api.Alert) api.Trouble {
	line := api.Trouble{Key: alerting.Key(a), Severity: a.Severity(), Subject: "Alert:", Text: a.Summary(), Link: "/alerts", Since: a.Since}
	line.Group, line.OfService = alerting.GroupOf(a)
	return line
}

func lineOf(a api.Alert, in api.Incident) api.Trouble {
	line := api.Trouble{Key: alerting.Key(a), Severity: in.Severity, Link: in.Link}
	line.Subject, line.Text = brief.Trouble(in.Brief)
	line.Group, line.OfService = in.Groups[0], true // It is of one group, also if its rule adds up all.
	return line
}
