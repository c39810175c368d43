package manager

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
)

const (
	// shortLivedEvery is how often the leader looks for short-lived nodes that are gone.
	shortLivedEvery = 5 * time.Second
	// shortLivedUpkeepEvery is how often the gossip key changes if short-lived nodes were
	// forgotten. Each change sends three plans to every node, so it cannot follow each one.
	shortLivedUpkeepEvery = time.Hour
)

// forgetShortLived forgets short-lived nodes that are gone for --forget-short-lived-after.
// Those that were lost can return for --forget-after.
func (m *Manager) forgetShortLived(ctx context.Context) error {
	if m.opts.ForgetShortLivedAfter == 0 {
		return nil
	}
	look, upkeep := time.NewTicker(shortLivedEvery), time.NewTicker(shortLivedUpkeepEvery)
	defer look.Stop()
	defer upkeep.Stop()
	keyKnown := false // a forgotten node knows the gossip key
	for {
		var err error
		select {
		case <-ctx.Done():
			return nil
		case <-look.C:
			if m.store.Leads() {
				err = m.registry.ForgetShortLived(ctx, m.opts.ForgetShortLivedAfter, func(id binnacle.NodeID) error {
					keyKnown = true
					return m.dropNode(id)
				})
			}
		case <-upkeep.C:
			if keyKnown && m.store.Leads() {
				err = m.keys.Rotate(ctx)
				keyKnown = err != nil
			}
			if err == nil && m.store.Leads() && m.opts.ForgetAfter > 0 {
				err = m.registry.ExpireReadmissions(ctx, m.date.Aged().Add(-m.opts.ForgetAfter))
			}
		}
		if err != nil && ctx.Err() == nil {
			m.log.Warn("could not clean up after short-lived nodes; will retry", "err", err)
		}
	}
}
