package telemetry

import (
	"sync"
	"sync/atomic"
	"time"
)

// Backends record spans only for requests that are sampled before their outcome is known.
// So an endpoint that fails or is slow gets a boost: more of its next requests are sampled.
const (
	// defaultBoostRate is how many more requests a second a node samples. If a third of the
	// requests of two endpoints are harmed, each has 25 such traces after 30 seconds.
	defaultBoostRate = 5
	// A failed or late request adds its weight to the score of its endpoint, and any other takes 1
	// off. So the score rises if more than a tenth fail, or more than a fifth are late. The second
	// bar is higher because a healthy endpoint with a long tail has one late request in twenty.
	failedWeight = 9
	lateWeight   = 4
	boostScore   = 3 * failedWeight
	// boostHold is how long a boost outlasts the harm. It also covers a moderate slowdown,
	// which becomes the usual duration within seconds.
	boostHold = 30 * time.Second
	// boostReserve is the time for which a node can save up its rate, and how far ahead it
	// gives out turns.
	boostReserve = 4 * time.Second
)

// boost is the state of one endpoint. Its times count from booster.start.
type boost struct {
	score atomic.Int64
	until atomic.Int64 // when the boost ends; 0 without one
	turn  atomic.Int64 // when the next request is sampled; 0 without a turn
}

// booster shares a node's rate among the boosted endpoints. Each holds one turn at a time,
// so a busy endpoint cannot crowd out a quiet one. It is safe for concurrent use. Requests
// of a healthy endpoint only read two atomic values.
type booster struct {
	start time.Time

	mu   sync.Mutex   // guards changes of free and of all turns
	free atomic.Int64 // the first turn that no endpoint holds
}

// newBooster returns a booster with a full reserve.
func newBooster() *booster { return &booster{start: time.Now().Add(-2 * boostReserve)} }

// observe takes the outcome of a request. A race may miscount one, which does not matter.
func (b *booster) observe(e *boost, failed, late bool) {
	weight := int64(lateWeight)
	if failed {
		weight = failedWeight
	}
	if !failed && !late {
		if e.score.Load() > 0 {
			e.score.Add(-1)
		}
	} else if e.score.Add(weight) >= boostScore {
		e.score.Store(boostScore)
		e.until.Store(int64(time.Since(b.start) + boostHold))
	}
}

// admit reports whether a request that begins now is sampled. rate is in requests a second.
func (b *booster) admit(e *boost, rate float64) bool {
	until := e.until.Load()
	if until == 0 {
		return false
	}
	now := int64(time.Since(b.start))
	if now >= until {
		e.until.CompareAndSwap(until, 0)
		return false
	}
	if turn := e.turn.Load(); turn > now || turn == 0 && b.free.Load() > now+int64(boostReserve) {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	turn, oldest := e.turn.Load(), now-int64(boostReserve)
	if turn < now-int64(boostHold) || turn == 0 { // that of an earlier boost has lapsed
		turn = max(b.free.Load(), oldest)
		b.free.Store(turn + int64(min(float64(time.Second)/rate, float64(time.Hour))))
	}
	if turn > now {
		e.turn.Store(turn)
		return false
	}
	e.turn.Store(0)
	return true
}

// boosts reports whether a request for rt is sampled although the sample ratio left it out.
func (s *Scope) boosts(rt *Route) bool {
	return s.boostRate > 0 && len(s.t.spans) > 0 && s.t.sampleRatio() > 0 && s.t.booster.admit(&rt.responses.boost, s.boostRate)
}
