package replication

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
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
func (s *status) missing(signal Signal, from, to, now time.Time) ranges {
	lacks := s.Holes[signal]
	if s.CatchingUp || s.Lag > behindAfter {
		lacks = lacks.with(now.Add(-s.Lag), now.Add(time.Second))
	}
	return lacks.within(from, to)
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
				s.Holes[signal] = s.Holes[signal].with(c.Through, c.Known.Through)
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
	all := s.Holes[Metrics]
	for _, h := range s.Holes[Traces] {
		all = all.with(h.From, h.To)
	}
	return api.ManagerHistory{Lag: s.Lag.Seconds(), CatchingUp: s.CatchingUp, Holes: all}
}
