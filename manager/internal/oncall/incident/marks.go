package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

func (w *Watcher) marks() importance.Table {
	if w.o.Marks == nil {
		return importance.Table{}
	}
	return w.o.Marks()
}

// TryMarks compares the severities that the incidents of a group's traffic would have had since some time, with two
// tables of marks. It lists all that differ, the latest first. beyond has in order the endpoints that keep critical
// the incidents which the second table covers in part.
func (w *Watcher) TryMarks(g binnacle.Group, since time.Time, before, after importance.Table) (trial api.MarkTrial, beyond []string) {
	heirs := w.services().Heirs()
	for stored := range w.records(since, time.Time{}) {
		if !stored.OfTraffic() || heirs.Of(stored.Group) != g {
			continue
		}
		r := *stored
		r.Group = g
		trial.Total++
		was, _ := r.SeverityWith(before)
		becomes, isSure := r.SeverityWith(after)
		switch {
		case was != becomes:
			changed := api.MarkedIncident{ID: r.ID, Title: r.MakeTitle(), Since: r.Since, Until: r.Until, Severity: was, Becomes: becomes}
			trial.Incidents = append(trial.Incidents, changed)
		case !isSure:
			trial.Unknown++
		case becomes == api.Critical:
			beyond = append(beyond, r.BeyondMark(before, after)...)
		}
	}
	trial.Changed = len(trial.Incidents)
	slices.SortFunc(trial.Incidents, func(a, b api.MarkedIncident) int { return b.Since.Compare(a.Since) })
	slices.Sort(beyond)
	return trial, slices.Compact(beyond)
}
