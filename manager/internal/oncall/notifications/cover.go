package notifications

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// harmShowsWithin is how long after a rollback the detector may still find what it took back.
const harmShowsWithin = 2*harm.ExportInterval + 2*harm.Tick

// isCovered reports whether people should not hear of an alert yet, or another conversation stands for it.
func (d *decider) isCovered(a api.Alert) bool {
	if in := d.live(a); in != nil {
		// A warning would be repeated in a moment. A changed rule follows its incident only with its next evaluation.
		isOutage := in.Severity == api.Critical && !in.IsUnreported() && !in.IsLowered() && d.severityHeard(in.Key) != api.Warning
		isOvertaken := a.Severity() == api.Warning && (in.IsImminent || isOutage)
		return in.Until.IsZero() && (in.IsUnconfirmed || isOvertaken)
	}
	if r, hasFailed := d.list.rolloutOf(a); hasFailed {
		hasServed := len(r.Confirmed)+len(r.Returned) > 0
		return r.IsBlamed || (hasServed && d.isBefore(a.Since.Add(harmShowsWithin)))
	}
	if a.Redundant {
		return alerting.IsCovered(a, d.list.Current) || d.repeatsBackend(a)
	}
	return slices.ContainsFunc(d.SilentGroups, func(s incident.Silence) bool {
		isOfItsNodes := (a.Name() == alerting.NodeDownRule && s.Group == groupOf(a)) || (a.Name() == alerting.NoReadyNodeRule && !s.IsUnmanaged)
		return isOfItsNodes && d.Now.After(s.Since) && (s.Until.IsZero() || d.isBefore(s.Until))
	})
}

// incidentsBehind returns the keys of the incidents that harm the requests of a threshold's alert.
func (d *decider) incidentsBehind(a api.Alert) (keys []string) {
	if a.Name() != alerting.ThresholdRule {
		return nil
	}
	for _, in := range d.list.Current {
		// A cause that is only a warning spares nothing, even beside a critical one.
		if len(in.Episodes) > 0 {
			in.Episodes = slices.DeleteFunc(slices.Clone(in.Episodes), func(e api.IncidentEpisode) bool { return e.Severity != api.Critical })
			if len(in.Episodes) == 0 {
				continue
			}
		}
		if d.Watched[a.Labels[alerting.LabelThreshold]].IsAmong(d.harmOf(in).AllEndpoints) {
			keys = append(keys, in.Key)
		}
	}
	return keys
}
