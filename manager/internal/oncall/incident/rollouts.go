package incident

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// A bad rollout shows as harm in the traffic, as a line, as an alert, and as a line of each node that
// refuses it. This file leaves one of them to tell it.

const (
	// rolloutPrefix begins the key of a rollout's line, which ends with its id.
	rolloutPrefix     = "rollout/"
	rolloutFailedRule = "BinnacleRolloutFailed"
	// harmShowsWithin is how long after a rollback the detector may still find what it took back.
	harmShowsWithin = 2*harm.ExportInterval + 2*harm.Tick
)

// coversRollout reports whether an alert only says that a rollout has failed, whose harm has an incident or may
// yet get one.
func (w *Watcher) coversRollout(a api.Alert) bool {
	r := w.failedRollout(a)
	if r == nil {
		return false
	}
	hasServed := len(r.Confirmed)+len(r.Returned) > 0
	return w.hasIncident(r) || (hasServed && time.Since(a.Since) < harmShowsWithin)
}

// causeOf returns why the rollout of an alert has failed, or "" for any other alert.
func (w *Watcher) causeOf(a api.Alert) string {
	r := w.failedRollout(a)
	if r == nil {
		return ""
	}
	if found, isOfGate := strings.CutPrefix(r.Reason, api.GateFailed); isOfGate {
		return history.Clip("because its gate found " + found)
	}
	return history.Clip(r.Reason)
}

// failedRollout returns the one that an alert is about, or nil.
func (w *Watcher) failedRollout(a api.Alert) (last *api.Rollout) {
	if a.Name() != rolloutFailedRule {
		return nil
	}
	rollouts, _ := w.o.Rollouts(context.Background()) // fails only when its context ends
	for i := range rollouts {
		r := &rollouts[i]
		failed := r.State == api.RolloutFailed || r.State == api.RolloutRollingBack
		if failed && string(r.Group) == a.Labels[binnacle.LabelGroup] && (last == nil || r.Started.After(last.Started)) {
			last = r
		}
	}
	return last
}

// hasIncident reports whether an episode began while a rollout ran, and names it.
func (w *Watcher) hasIncident(r *api.Rollout) bool {
	names := func(in history.Record) bool {
		return in.OfTraffic() && slices.ContainsFunc(in.AllParts(), func(p history.Record) bool { return p.Rollout == r.ID && (r.Ended.IsZero() || p.Since.Before(r.Ended)) })
	}
	return slices.ContainsFunc(w.live(), names) || slices.ContainsFunc(w.history.All(), func(s *history.Stored) bool { return s.Written.After(r.Started) && names(s.Record) })
}

// oncePerRollout returns the lines and alerts that need a record. The alert of a failed rollout stands
// for its lines and takes their reason, unless an incident of the traffic stands for all.
func (w *Watcher) oncePerRollout(lines []api.Trouble, alerts []api.Alert) (_ []api.Trouble, kept []api.Alert) {
	for _, a := range alerts {
		if r := w.failedRollout(a); r != nil {
			lines = slices.DeleteFunc(slices.Clone(lines), func(t api.Trouble) bool {
				if t.Key == rolloutPrefix+r.ID {
					a.Annotations = map[string]string{"summary": t.Subject + " " + t.Text}
					return true
				}
				node, ofRevision := strings.CutSuffix(strings.TrimPrefix(t.Key, "node/"), "/revision")
				return ofRevision && r.Refused[binnacle.NodeID(node)] != ""
			})
		}
		if !w.coversRollout(a) {
			kept = append(kept, a)
		}
	}
	return lines, kept
}
