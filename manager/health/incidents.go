package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/brief"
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
		t := api.Trouble{Key: in.Key, Severity: in.Severity, Link: in.Link, Since: cmp.Or(in.Card.Start, in.Since), Incident: in}
		t.Subject, t.Text = brief.Trouble(in.Brief)
		if since := brief.Line(in.Brief, api.BriefSince); since != nil && in.Returns > 0 {
			t.Since = since[0].Time
		}
		out = append(out, t)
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
		if in.Rollout == r.ID && in.Kind != api.IncidentNoTraffic && in.Severity != api.Info && in.Cause != "" && !said {
			return " (cause: " + in.Cause + ")"
		}
	}
	return ""
}
