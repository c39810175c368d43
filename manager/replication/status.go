package replication

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// behindAfter is the lag from which a manager passes on queries about the present.
const behindAfter = 5 * time.Second

// status is what a manager tells its peers of its telemetry.
type status struct {
	Lag        time.Duration    `json:"lag"`
	CatchingUp bool             `json:"catching_up"`
	Holes      holes            `json:"holes"`
	Read       map[string]reach `json:"read"` // of the other managers' logs
}

// missing returns what the manager lacks of a time, for good or for now.
func (s *status) missing(signal Signal, from, to, now time.Time) timerange.Spans {
	lacks := s.Holes[signal]
	if s.CatchingUp || s.Lag > behindAfter {
		lacks = withHole(lacks, now.Add(-s.Lag), now.Add(time.Second))
	}
	return lacks.Within(inUTC(from, to))
}

func (r *Replicator) status() *status {
	reachable := map[string]bool{}
	for _, p := range r.o.Group.Peers() {
		reachable[p.ID] = r.o.Group.Reachable(p.ID)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &status{CatchingUp: r.catchingUp.Load(), Holes: r.progress.Holes, Read: map[string]reach{}}
	if s.CatchingUp {
		s.Lag = time.Since(r.replayed)
	}
	for id, c := range r.progress.Cursors {
		if id == r.self {
			continue
		}
		s.Read[id] = c.reach
		switch {
		case reachable[id] && !c.current.IsZero() && !s.CatchingUp:
			s.Lag = max(s.Lag, time.Since(c.current))
		case !reachable[id] && c.Known.Frame > c.Frame && c.Known.Through.Sub(c.Through) > tolerated:
			for signal := range numSignals { // until that manager returns
				s.Holes[signal] = withHole(s.Holes[signal], c.Through, c.Known.Through)
			}
		}
	}
	s.Holes = r.retained(s.Holes, r.o.MetricsRetention)
	return s
}

// History says how complete this manager's telemetry is. Peers that are down add
// nothing to the lag.
func (r *Replicator) History() api.ManagerHistory {
	s := r.status()
	return api.ManagerHistory{Lag: s.Lag.Seconds(), CatchingUp: s.CatchingUp, Holes: asRanges(s.allHoles())}
}

// allHoles returns the times that any signal lacks.
func (s *status) allHoles() timerange.Spans {
	return timerange.Union(slices.Concat(s.Holes[:]...)...)
}
