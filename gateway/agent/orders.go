package agent

import (
	"context"
	"time"
)

// orders are a worker's settings apart from its configuration. Each new worker needs
// them again.
type orders struct {
	draining bool
	interval time.Duration
	limit    *float64
}

// interval returns the telemetry export interval.
func (s *supervisor) interval() time.Duration {
	if p := s.a.plan.Load(); p != nil && p.Telemetry.Interval > 0 {
		return time.Duration(p.Telemetry.Interval * float64(time.Second))
	}
	return defaultInterval
}

// defaultInterval is how often telemetry is exported if the plan does not set it.
const defaultInterval = 10 * time.Second

// sendDrain makes the worker fail or pass its health check. The next reconcile retries
// any failure.
func (s *supervisor) sendDrain(ctx context.Context) {
	drain := s.drainOrdered || s.notReady()
	if s.worker == nil || drain == s.ordered.draining {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := s.worker.Drain(ctx, drain); err != nil {
		s.log.Warn("could not change the worker's drain state", "err", err)
		return
	}
	s.ordered.draining = drain
	s.log.Info("draining changed", "draining", drain)
}

// sendInterval sends the export interval to the worker. The next reconcile retries any
// failure.
func (s *supervisor) sendInterval(ctx context.Context) {
	if s.worker == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if d := s.interval(); d != s.ordered.interval {
		if err := s.worker.SetInterval(ctx, d); err != nil {
			s.log.Warn("could not set the worker's export interval", "err", err)
		} else {
			s.ordered.interval = d
		}
	}
}

// sendLimit sets or lifts the worker's fallback rate.
func (s *supervisor) sendLimit(ctx context.Context) {
	limit := s.a.lease.limit()
	if s.worker == nil || sameRate(limit, s.ordered.limit) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := s.worker.SetLimit(ctx, limit); err != nil {
		s.log.Warn("could not set the worker's fallback rate", "err", err)
		return
	}
	s.ordered.limit = limit
	s.log.Info("the worker's rate limit changed", "limit", rateText(limit))
}
