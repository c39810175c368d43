package manager

import (
	"context"
	"errors"
	"time"

	"github.com/binnacle-project/binnacle"
)

// ghostsEvery is how often nodes are looked at that are gone for long.
const ghostsEvery = time.Minute

// forgetGhosts forgets nodes that are gone for longer than --forget-after. The
// gossip key changes once for all that one look finds.
func (m *Manager) forgetGhosts(ctx context.Context) error {
	tick := time.NewTicker(ghostsEvery)
	defer tick.Stop()
	for {
		if err := m.forgetOnce(ctx); err != nil && ctx.Err() == nil {
			m.log.Warn("could not forget long-absent nodes; will retry", "err", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (m *Manager) forgetOnce(ctx context.Context) error {
	if !m.store.Leads() {
		return nil
	}
	after := m.opts.ForgetAfter
	if after > 0 {
		after += max(m.date.Doubt(), 0)
	}
	var errs []error
	forgot := false
	for _, id := range m.registry.Ghosts(time.Now(), after) {
		did, err := m.registry.ForgetGhost(ctx, id, after)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if did {
			forgot = true
			errs = append(errs, m.dropNode(id))
		}
	}
	if forgot {
		errs = append(errs, m.keys.Rotate(ctx))
	}
	return errors.Join(errs...)
}

// drop lets every feature forget a node that the registry no longer has, and
// changes the gossip key that it knows.
func (m *Manager) drop(ctx context.Context, id binnacle.NodeID) error {
	return errors.Join(m.dropNode(id), m.keys.Rotate(ctx))
}

// dropNode is drop without the key.
func (m *Manager) dropNode(id binnacle.NodeID) error {
	m.forgetLocally(id)
	return m.rollout.Forget(id)
}

// forgetLocally drops what each manager of a group has of a node in memory alone.
func (m *Manager) forgetLocally(id binnacle.NodeID) {
	m.activity.Forget(id)
	m.metrics.ForgetNode(id)
	m.keeper.Forget(id)
	m.nodeAPI.Forget(id)
	m.diagnostics.Forget(id)
	m.programs.forget(id)
}
