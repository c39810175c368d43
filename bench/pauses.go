package main

import (
	"math/rand/v2"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
	"github.com/binnacle-project/binnacle/rollout"
)

// retryDelay returns a node's own pause before retry n of an export.
func (s *server) retryDelay(node, n int) time.Duration {
	var phase time.Duration
	if s.agents != nil {
		phase = time.Duration(rollout.Phase(s.agents[node].id) * float64(time.Second))
	}
	return nodetiming.RetryDelay(n, phase, rand.Float64())
}

// sendCounts sends an export of metrics, behind which the spans of an enrolled node wait.
func (s *server) sendCounts(node int, body []byte) error {
	if s.agents == nil {
		return s.sendOne(node, body)
	}
	waiting := &s.agents[node].countsWaitSince
	if now := time.Now(); waiting.CompareAndSwap(nil, &now) {
		defer waiting.Store(nil)
	}
	return s.sendOne(node, body)
}

// awaitCounts returns once a relay would send spans, which it does not while its counts are late.
func (s *server) awaitCounts(node int) {
	for {
		since := s.agents[node].countsWaitSince.Load()
		if since == nil || time.Since(*since) <= nodetiming.CountsDelay {
			return
		}
		time.Sleep(nodetiming.CountsDelay)
	}
}
