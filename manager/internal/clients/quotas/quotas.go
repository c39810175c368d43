// Package quotas passes an operator's question about quotas to a node, because the counts are in a
// Redis that only nodes may reach. Nodes with quotas poll the leader for such orders. Nothing is stored.
package quotas

import (
	"context"
	"crypto/rand"
	"net/http"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	// maxWaiting is how many nodes of a group may wait for an order. The others come back after pause.
	maxWaiting, pause = 3, 30 * time.Second
	// patience is how long an order waits for a node, and then for its result. It exceeds
	// api.QuotaPollWait, after which nodes have left a former leader.
	patience = 8 * time.Second
)

// Desk brings orders and nodes together. Its zero value is ready, and it is safe for concurrent use.
type Desk struct {
	mu      sync.Mutex // guards what follows
	groups  map[binnacle.Group]*queue
	pending map[string]chan api.QuotaResult // by the order's ID
}

type queue struct {
	orders       chan api.QuotaOrder
	users, nodes int
}

// enter returns the queue of a group, which lasts until all users have left. It returns nil if
// enough nodes are waiting.
func (d *Desk) enter(g binnacle.Group, nodes int) (_ chan api.QuotaOrder, leave func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.groups == nil {
		d.groups, d.pending = map[binnacle.Group]*queue{}, map[string]chan api.QuotaResult{}
	}
	if d.groups[g] == nil {
		d.groups[g] = &queue{orders: make(chan api.QuotaOrder)}
	}
	q := d.groups[g]
	if q.nodes+nodes > maxWaiting {
		return nil, nil
	}
	q.users, q.nodes = q.users+1, q.nodes+nodes
	return q.orders, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		q.users, q.nodes = q.users-1, q.nodes-nodes
		if q.users == 0 {
			delete(d.groups, g)
		}
	}
}

// Poll takes the last result of a node of group g, and waits for its next order.
func (d *Desk) Poll(ctx context.Context, g binnacle.Group, last api.QuotaResult) api.QuotaOrder {
	d.mu.Lock()
	if result := d.pending[last.ID]; result != nil { // only the node that took the order knows its ID
		delete(d.pending, last.ID)
		result <- last
	}
	d.mu.Unlock()
	orders, leave := d.enter(g, 1)
	if orders == nil {
		return api.QuotaOrder{PauseSeconds: pause.Seconds()}
	}
	defer leave()
	select {
	case o := <-orders:
		return o
	case <-time.After(api.QuotaPollWait):
	case <-ctx.Done():
	}
	return api.QuotaOrder{}
}

// Ask has one node of group g carry out an order.
func (d *Desk) Ask(ctx context.Context, g binnacle.Group, o api.QuotaOrder) (api.QuotaResult, error) {
	orders, leave := d.enter(g, 0)
	defer leave()
	result := make(chan api.QuotaResult, 1)
	o.ID = rand.Text()
	d.mu.Lock()
	d.pending[o.ID] = result
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.pending, o.ID)
	}()
	select {
	case orders <- o:
	case <-time.After(patience):
		return api.QuotaResult{}, httpkit.Fail(http.StatusConflict, "no node of group %s offers its quotas; the group needs a running node whose revision has governance/quota", g)
	case <-ctx.Done():
		return api.QuotaResult{}, ctx.Err()
	}
	select {
	case r := <-result:
		return r, nil
	case <-time.After(patience):
		return api.QuotaResult{}, httpkit.Fail(http.StatusGatewayTimeout, "a node of group %s took the order, but sent no result; try again", g)
	case <-ctx.Done():
		return api.QuotaResult{}, ctx.Err()
	}
}
