package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// needsAttention reports whether an incident lasts and is unusual.
func needsAttention(in *api.Incident) bool {
	return in.Until.IsZero() && in.Severity != api.Info && len(in.Summary) > 0
}

// incidentTroubles lists the incidents that need attention. One that a failed rollout has caused is
// left to that rollout's line.
func incidentTroubles(s *Seen, rollouts []api.Rollout) (out []api.Trouble) {
	for i := range s.Incidents {
		in := &s.Incidents[i]
		if !needsAttention(in) || slices.ContainsFunc(rollouts, func(r api.Rollout) bool { return r.ID == in.Rollout && takenBack(&r, s.Now) }) {
			continue
		}
		// Clients that do not know Incident write Since after the text.
		var text strings.Builder
		var since time.Time // That of the sentence, which is later than the incident's if the cause has returned.
		for _, p := range in.Summary[1:] {
			if since.IsZero() || p.Time.IsZero() {
				text.WriteString(strings.TrimSuffix(p.Text, " since "))
			} else {
				text.WriteString(p.Time.UTC().Format("15:04 UTC"))
			}
			since = cmp.Or(since, p.Time)
		}
		if in.Returns == 0 {
			since = in.Since
		}
		out = append(out, api.Trouble{
			Key: in.Key, Severity: in.Severity, Subject: in.Summary[0].Text, Text: strings.Trim(text.String(), " ."),
			Link: in.Link, Since: cmp.Or(since, in.Since), Incident: in,
		})
	}
	return out
}

// takenBack reports whether a rollout has failed so recently that it explains errors.
func takenBack(r *api.Rollout, now time.Time) bool {
	return r.State == api.RolloutRollingBack || r.State == api.RolloutFailed && now.Sub(r.Ended) <= blamed
}

// harmOf returns the cause of the incident that a rollout began, in parentheses. It returns "" if
// there is none, or the rollout names it already.
func harmOf(r *api.Rollout, incidents []api.Incident) string {
	for _, in := range incidents {
		said := in.Reason != "" && strings.Contains(r.Reason, reason.Reason(in.Reason).Describe().Text)
		if in.Rollout == r.ID && in.Kind != api.IncidentNoTraffic && in.Severity != api.Info && !said {
			return " (cause: " + in.Cause + ")"
		}
	}
	return ""
}
