package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/fixedrules"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// A View is what a Watcher knows at one moment. It is plain data, and is never changed.
type View struct {
	// State has the incidents of the traffic, also those that are past. LatestIDs has the last id of each of their keys.
	State     episodes.State
	LatestIDs map[string]string
	// Current has those of Watcher.Current, and Stored the others that last or have just ended.
	Current, Stored []history.Record
	// Companions has, by the key of an incident, the other groups that show its symptom.
	Companions map[string][]binnacle.Group
	Steady     Steady
}

// Steady has the findings of fixed rules, with their incidents.
type Steady struct {
	fixedrules.Findings
	Incidents map[episodes.Rule]episodes.Steady
}

// View returns the present one. Its stored records include those with some ids, however old they are.
func (w *Watcher) View(now time.Time, ids []string) View {
	v := View{State: *w.state.Load(), LatestIDs: map[string]string{}, Companions: *w.companions.Load(), Steady: *w.steady.Load()}
	for _, in := range v.State.Incidents {
		if latest := w.history.Latest(in.Key); latest != nil {
			v.LatestIDs[in.Key] = latest.ID
		}
	}
	isListed := map[string]bool{}
	for _, r := range w.liveOf(&v.State) {
		isListed[r.ID] = true
		r.Incident = w.show(r)
		v.Current = append(v.Current, r)
	}
	stored := w.history.Since(now.Add(-alerting.ReopenWithin))
	for _, id := range ids {
		stored = append(stored, w.history.Get(id))
	}
	for _, s := range stored {
		if s != nil && !isListed[s.ID] {
			isListed[s.ID] = true
			r := s.Record
			r.Incident = w.show(r)
			v.Stored = append(v.Stored, r)
		}
	}
	return v
}

// companionsOf returns View.Companions.
func (w *Watcher) companionsOf(s *episodes.State, now time.Time) map[string][]binnacle.Group {
	// A stock gateway often exports only this often.
	const lately = harm.BlockLength + harm.ReportDelay

	all := map[string][]binnacle.Group{}
	for _, in := range s.Incidents {
		if !in.IsPast && len(in.Causes) > 0 {
			groups := w.detector.GroupsWith(in.Causes[0].Symptom, now.Add(-lately))
			all[in.Key] = slices.DeleteFunc(groups, func(g binnacle.Group) bool { return g == in.Group })
		}
	}
	return all
}

// IsBlamed reports whether an episode began while a rollout ran, and names it.
func (w *Watcher) IsBlamed(r *api.Rollout) bool {
	namesIt := func(p history.Record) bool { return p.Rollout == r.ID && (r.Ended.IsZero() || p.Since.Before(r.Ended)) }
	for in := range w.records(r.Started, time.Time{}) {
		if in.OfTraffic() && slices.ContainsFunc(in.AllParts(), namesIt) {
			return true
		}
	}
	return false
}
