package rollout_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/rollout"
)

// TestHistoriesOfAGroup checks the same model with three services on one state. The
// leader is cut off between any two writes, and comes back believing that it leads.
func TestHistoriesOfAGroup(t *testing.T) { checkHistories(t, 3, 1, quickHistories) }

// modelGroup is the managers of a history, whose lock guards it.
type modelGroup struct {
	stores   []statetest.Replica
	services []*rollout.Service
	stops    []func()
	leader   int
	plans    map[string]string // the ETag by node and serial
}

func newModelGroup(h *history, n int) *modelGroup {
	g := &modelGroup{stores: statetest.Replicas(h.t, n, 70*time.Millisecond), plans: map[string]string{}}
	ctx, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	g.stops = append(g.stops, cancel, renewing.Wait)
	for _, r := range g.stores {
		svc, stop := h.open(r.Store)
		g.services, g.stops = append(g.services, svc), append(g.stops, stop)
		r.Fence()
	}
	renewing.Go(func() {
		for time.Sleep(time.Second); ctx.Err() == nil; time.Sleep(time.Second) {
			h.mu.Lock()
			_ = g.stores[g.leader].RenewLead(ctx) // the next operator finds a cut
			h.mu.Unlock()
		}
	})
	return g
}

// failOver gives the lead to the next manager, and then lets the old one back in.
func (g *modelGroup) failOver(h *history) {
	old := g.stores[g.leader]
	g.leader = (g.leader + 1) % len(g.stores)
	statetest.Lead(h.t, g.stores[g.leader].Store, fmt.Sprint(g.leader))
	old.Heal(h.rnd.IntN(2) == 0)
	h.svc, h.stop, h.life, h.kills = g.services[g.leader], func() {}, h.life+1, h.life
}

// comparePlans wants a serial to mean one plan, whichever manager gives it.
func (g *modelGroup) comparePlans(h *history, id binnacle.NodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, svc := range g.services {
		p := svc.Plan(id, def)
		key := fmt.Sprint(id, " ", p.Serial)
		if was, ok := g.plans[key]; ok && was != p.ETag() {
			h.t.Errorf("manager %d has another plan of serial %d for %s: %+v", i, p.Serial, id, p)
		}
		g.plans[key] = p.ETag()
	}
}

// end wants all managers to know the same, and stops them.
func (g *modelGroup) end(h *history) {
	known := func(svc *rollout.Service) string {
		rollouts, _ := svc.Rollouts(context.Background())
		revisions, _ := svc.Revisions(context.Background(), def)
		groups, _ := svc.Groups(context.Background())
		b, _ := json.Marshal([]any{rollouts, revisions, groups})
		return string(b)
	}
	for i, svc := range g.services {
		if got, want := known(svc), known(h.svc); got != want {
			h.t.Errorf("manager %d knows\n%s\nand the leader\n%s", i, got, want)
		}
	}
	for _, stop := range g.stops {
		stop()
	}
}
