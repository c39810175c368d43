package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/gossip"
)

// keyGossip is where the keyring is kept.
const keyGossip = "membership/gossip"

// ring is the stored keyring: one key, or two during a rotation.
type ring struct {
	// Keys has the key in use first.
	Keys []api.GossipKey `json:"keys"`
	// Old is the ID of the key being retired, if any.
	Old string `json:"old,omitempty"`
	// Again requests another rotation after this one.
	Again bool `json:"again,omitempty"`
}

// rotate begins a change of the key: the new one is added, not yet used.
func (r ring) rotate(next api.GossipKey) ring {
	if r.Old != "" {
		r.Again = true
		return r
	}
	return ring{Keys: []api.GossipKey{r.Keys[0], next}, Old: r.Keys[0].ID}
}

// advance moves a rotation on once all members have confirmed the last step: first use
// the new key, then remove the old. reports holds the keyrings of polling members, as
// gossip.KeyID values. next is the key for a further rotation, if one was requested.
func (r ring) advance(reports []string, next api.GossipKey) (ring, bool) {
	now := gossip.KeyID(r.Keys)
	if r.Old == "" || slices.ContainsFunc(reports, func(s string) bool { return s != now }) {
		return r, false
	}
	if r.Keys[0].ID == r.Old {
		r.Keys = []api.GossipKey{r.Keys[1], r.Keys[0]}
		return r, true
	}
	done := ring{Keys: r.Keys[:1:1]}
	if r.Again {
		done = done.rotate(next)
	}
	return done, true
}

// GossipKeys keeps the cluster's gossip keyring in control state, makes it part
// of plans and changes the key without a gap. It is safe for concurrent use.
type GossipKeys struct {
	o GossipKeysOptions

	mu      sync.RWMutex // guards what follows; the arrays never change
	ring    ring
	version int64 // of ring in control state
	seeds   []string
}

// GossipKeysOptions say where the keyring is kept.
type GossipKeysOptions struct {
	Store *state.Store
	// Events may be nil.
	Events Events
	Log    *slog.Logger // may be nil
}

// OpenGossipKeys reads the keyring and makes the first key when there is none.
func OpenGossipKeys(ctx context.Context, o GossipKeysOptions) (*GossipKeys, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.Log = o.Log.With("component", "gossip")
	g := &GossipKeys{o: o, seeds: []string{}}
	err := state.CreateJSON(ctx, o.Store, keyGossip, ring{Keys: []api.GossipKey{gossip.NewKey()}})
	if err == nil || errors.Is(err, state.ErrConflict) || errors.Is(err, state.ErrNotLeader) || errors.Is(err, state.ErrReadOnly) {
		err = g.reload(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("gossip keyring: %w", err)
	}
	return g, nil
}

func (g *GossipKeys) reload(ctx context.Context) error {
	r, version, err := state.GetJSON[ring](ctx, g.o.Store, keyGossip)
	if err != nil {
		return err
	}
	if err := gossip.CheckKeys(r.Keys); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if version > g.version {
		g.ring, g.version = r, version
	}
	return nil
}

// change applies f to the keyring and stores the result if it changed.
func (g *GossipKeys) change(ctx context.Context, f func(ring) (ring, bool)) (bool, error) {
	for range maxConflicts {
		if err := g.reload(ctx); err != nil {
			return false, err
		}
		g.mu.RLock()
		r, version := g.ring, g.version
		g.mu.RUnlock()
		r, changed := f(r)
		if !changed {
			return false, nil
		}
		_, err := state.UpdateJSON(ctx, g.o.Store, keyGossip, r, version)
		if err == nil {
			return true, g.reload(ctx)
		} else if !errors.Is(err, state.ErrConflict) {
			return false, err
		}
	}
	return false, state.ErrConflict
}

// Rotate starts a key rotation, for example after a node was revoked. Run completes it
// in three steps. Each waits until all polling nodes have confirmed the previous one.
func (g *GossipKeys) Rotate(ctx context.Context) error {
	if _, err := g.change(ctx, func(r ring) (ring, bool) { return r.rotate(gossip.NewKey()), true }); err != nil {
		return fmt.Errorf("rotate the gossip key: %w", err)
	}
	g.o.Log.Info("starting to rotate the gossip key", "keys", gossip.KeyID(g.Keys()))
	return nil
}

// rotateEvery is how often Run checks whether a key rotation can advance.
const rotateEvery = time.Second

// Run follows the keyring and advances rotations until ctx ends, and then returns nil.
// reports returns the keyrings that polling nodes have (Registry.GossipReports).
// changed is called at the start and after each change by any manager. It should pass
// Keys to the manager's own Gossip and rebuild the plans.
func (g *GossipKeys) Run(ctx context.Context, reports func() []string, changed func()) error {
	changes := g.o.Store.Watch(ctx, keyGossip)
	tick := time.NewTicker(rotateEvery)
	defer tick.Stop()
	announced := gossip.KeyID(g.Keys())
	changed()
	err := g.reload(ctx) // catches writes from before the watch
	for {
		if err != nil && ctx.Err() == nil {
			g.o.Log.Warn("could not rotate the gossip key; will retry", "err", err)
		}
		if id := gossip.KeyID(g.Keys()); id != announced {
			announced = id
			changed()
		}
		recheck := tick.C
		if err == nil && !g.rotating() {
			recheck = nil // at rest only a change of the ring wakes us
		}
		select {
		case <-ctx.Done():
			return nil
		case _, ok := <-changes:
			if !ok {
				changes = nil // the store is closed
				continue
			}
			err = g.reload(ctx)
		case <-recheck:
			err = g.step(ctx, reports)
		}
	}
}

// rotating says whether the key is being changed.
func (g *GossipKeys) rotating() bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.ring.Old != ""
}

// step advances the key rotation by one step, if possible. Plans in the making when a
// node reported are no matter: its report names the keys it has.
func (g *GossipKeys) step(ctx context.Context, reports func() []string) error {
	if !g.o.Store.Leads() {
		return g.reload(ctx)
	}
	before := g.Keys()
	took, err := g.change(ctx, func(r ring) (ring, bool) { return r.advance(reports(), gossip.NewKey()) })
	if err != nil || !took {
		return err
	}
	keys := g.Keys()
	g.o.Log.Info("rotating the gossip key", "from", gossip.KeyID(before), "to", gossip.KeyID(keys))
	if g.o.Events != nil && len(keys) == 1 {
		_, err = g.o.Events.Append(ctx, api.Event{Kind: events.GossipKeyRotated, Actor: "manager",
			Message: "the gossip key is now " + keys[0].ID + "; offline nodes get it with their next plan"})
	}
	return err
}

// Keys returns the keyring, the key to use first. The caller must not change it.
func (g *GossipKeys) Keys() []api.GossipKey {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.ring.Keys
}

// SetSeeds names the managers' advertised gossip addresses, host:port, for
// plans. A cluster without gossip has none.
func (g *GossipKeys) SetSeeds(seeds []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seeds = append([]string{}, seeds...)
}

// GossipPlan returns the part of a plan that is about gossip. The caller must
// not change its slices.
func (g *GossipKeys) GossipPlan() api.GossipPlan {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return api.GossipPlan{Keys: g.ring.Keys, Seeds: g.seeds}
}
