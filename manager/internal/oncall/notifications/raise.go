package notifications

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// raise returns the alerts that programs get, the most severe first.
//
// An incident raises its own alerts. It leaves that to the rules only if a team has changed one of them, and has
// none at a severity whose rule the team has removed.
func (d *decider) raise() (alerts []api.Alert) {
	own := d.ofIncidents()
	for _, a := range d.Rules.Firing {
		id := model.LabelsToSignature(a.Labels)
		same, isOwn := own[id]
		switch {
		case isOwn: // A rule remembers the start through a restart.
			same.Since = timerange.Earlier(same.Since, a.Since)
			own[id] = same
		case slices.Contains(d.Rules.Unchanged, a.Name()):
			if d.live(a) != nil { // Programs get the critical alert before the end of the warning.
				alerts = append(alerts, a)
			}
		default:
			if a, fires := d.afterMarks(a); fires {
				alerts = append(alerts, a)
			}
		}
	}
	d.list.own = own
	for _, id := range slices.Sorted(maps.Keys(own)) {
		alerts = append(alerts, own[id])
	}
	alerts = append(alerts, d.Thresholds...)
	slices.SortStableFunc(alerts, alerting.Compare)
	return alerts
}

// ofIncidents returns the alerts that incidents raise, by the signatures of their labels.
func (d *decider) ofIncidents() map[uint64]api.Alert {
	all := map[uint64]api.Alert{}
	for _, in := range d.Incidents.State.Incidents {
		for _, one := range in.Raised(d.Now) {
			for _, severity := range []api.Severity{one.Severity, cmp.Or(d.severityHeard(in.Key), one.Severity)} {
				a := alerting.IncidentAlert(in.Key, one.Group, severity, one.Sentence(wording.UTCClock))
				id := model.LabelsToSignature(a.Labels)
				a.Since = cmp.Or(d.before.own[id].Since, d.Now.UTC())
				if slices.Contains(d.Rules.Unchanged, a.Name()) {
					all[id] = a
				}
			}
		}
	}
	return all
}

// forPeople returns an alert that fires with the severity that people get. For programs it stays critical when a mark
// lowers its incident, because another label would resolve it.
func (d *decider) forPeople(a api.Alert) api.Alert {
	if in := d.followed[alerting.Key(a)]; in != nil && (in.IsLowered() || d.severityHeard(in.Key) == api.Warning) {
		return withSeverity(a, api.Warning)
	}
	account, _ := d.accountOf(a)
	return withSeverity(a, account.Severity)
}

// withSeverity returns an alert with another severity, unless that is empty.
func withSeverity(a api.Alert, severity api.Severity) api.Alert {
	if severity != "" {
		a.Labels = maps.Clone(a.Labels)
		a.Labels["severity"] = string(severity)
	}
	return a
}
