package heartbeat

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// maxWait is how long messages may wait at every receiver before the heartbeat stops.
const maxWait = 2 * time.Minute

// backlogs has the receivers at which messages wait, by name.
type backlogs map[string]backlog

type backlog struct {
	since        time.Time
	lastDelivery time.Time
}

// update takes the current state of the receivers, and reports whether all of them are blocked.
// A receiver that works through a long queue is not blocked, so each delivery restarts its wait.
func (b backlogs) update(receivers []api.AlertReceiver, now time.Time) (allBlocked bool) {
	allBlocked = len(receivers) > 0
	for _, r := range receivers {
		if r.Waiting == 0 {
			delete(b, r.Name)
			allBlocked = false
			continue
		}
		known, ok := b[r.Name]
		if !ok || !known.lastDelivery.Equal(r.LastDelivery) {
			known = backlog{since: now, lastDelivery: r.LastDelivery}
			b[r.Name] = known
		}
		if now.Sub(known.since) < maxWait {
			allBlocked = false
		}
	}
	return allBlocked
}
