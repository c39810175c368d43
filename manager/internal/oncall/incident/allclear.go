package incident

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// followAllClears notes the all-clears that are due before the next tick, whether or not a chat gets them. It also
// notes the outages that have returned after one, and reports whether there is any.
func (w *Watcher) followAllClears(now time.Time) (hasRelapse bool) {
	for _, in := range w.incidents {
		shown := in.Record
		shown.SetEpisodes()
		ends := []time.Time{alerting.RecoveredAt(&shown.Incident)}
		if !w.mayReturn(&shown) {
			ends = append(ends, shown.Until)
		}
		for _, end := range ends {
			due := end.Add(alerting.AllClearAfter(in.Returns))
			if end.After(in.AllClear) && due.Before(now.Add(harm.Tick+harm.TickDelay)) {
				in.AllClear = now.UTC()
			}
		}
		isOutage := shown.Until.IsZero() && shown.Severity == api.Critical
		if isOutage && in.Relapsed.Before(in.AllClear) {
			in.Relapsed = timerange.Later(now.UTC(), in.AllClear)
			hasRelapse = true
		}
	}
	return hasRelapse
}
