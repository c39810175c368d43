package etcd

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// probeEvery is how often the quorum is probed. Raft's own view of its leader is
	// not enough, because a learner remembers a dead leader forever.
	probeEvery = 250 * time.Millisecond
	// quorumFor is how long an answer counts. It outlasts an election.
	quorumFor = 3 * time.Second
)

// HasQuorum reports whether a quorum has answered lately.
func (e *engine) HasQuorum() bool {
	if at := e.confirmed.Load(); at != nil && time.Since(*at) < quorumFor {
		return true
	}
	return e.alone()
}

func (e *engine) confirm(at time.Time) { e.confirmed.Store(&at) }

// alone reports whether the embedded server is the only voter.
func (e *engine) alone() bool {
	if e.server == nil {
		return false
	}
	for _, m := range e.server.Server.Cluster().Members() {
		if !m.IsLearner && m.ID != e.server.Server.MemberID() {
			return false
		}
	}
	return true
}

// stopped reports whether the embedded server has ended, as after its removal.
func (e *engine) stopped() bool {
	if e.server == nil {
		return false
	}
	select {
	case <-e.server.Server.StoppingNotify():
		return true
	default:
		return false
	}
}

// probeQuorum keeps HasQuorum up to date until ctx ends.
func (e *engine) probeQuorum(ctx context.Context) {
	isOnlyMember := e.server != nil && len(e.server.Server.Cluster().Members()) == 1
	if isOnlyMember { // It is its own quorum until it adds another.
		select {
		case <-e.adding:
		case <-ctx.Done():
			return
		}
	}
	for !e.stopped() {
		if e.alone() {
			e.confirm(time.Now())
		} else {
			_ = e.probe(ctx) // a failure shows in HasQuorum
		}
		if sleep.For(ctx, probeEvery) != nil {
			return
		}
	}
}

// probe makes one linearizable read.
func (e *engine) probe(ctx context.Context) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, tryFor)
	defer cancel()
	_, err := e.client.Get(ctx, state.Reserved)
	if err == nil {
		e.confirm(began)
	}
	return err
}
