// Package diagnostics keeps the recent log lines and top clients that nodes send, in bounded
// memory and not on disk. Each manager of a group keeps what it receives, and asks the others
// when it is queried. Authentication is left to the node API and the operator API.
package diagnostics

import (
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/topclients"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
)

const (
	// minutes is the period of the client rankings, including the current minute.
	minutes = 5
	// MaxClients is the length of the longest ranking.
	MaxClients = 256
	// logBudget is the memory for the log lines of all nodes.
	logBudget = 64 << 20
	// clientBudget is the number of ranked clients of all nodes. Each takes 56 bytes, and the name of its key.
	clientBudget = 1_500_000
	// mergeBatch is how many rankings are merged at once. It bounds the memory of a query.
	mergeBatch = 1024
)

// store holds what this manager has received. It is safe for concurrent use.
type store struct {
	started time.Time

	mu    sync.Mutex // guards what follows
	nodes map[binnacle.NodeID]*node
	share share
}

type node struct {
	group   binnacle.Group
	log     nodelog.Buffer
	minutes [minutes]minute // a ring
}

// minute holds the rankings received in one minute. They are replaced, never changed.
type minute struct {
	start             time.Time
	busiest, rejected api.ClientRanking
}

// share is what each node may keep.
type share struct{ logBytes, clients int }

// shareOf divides the budgets. It rounds the number of nodes up to a power of two, so that
// the share rarely changes.
func shareOf(nodes int) share {
	n := 1 << bits.Len(uint(nodes-1))
	return share{min(logBudget/n, nodelog.MaxBytes), min(clientBudget/(2*minutes)/n, MaxClients)}
}

// Add stores what a node has sent.
func (s *store) Add(id binnacle.NodeID, group binnacle.Group, d api.Diagnostics) api.DiagnosticsReceipt {
	start := time.Now().Truncate(time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[id]
	if n == nil {
		n = new(node)
		s.nodes[id] = n
		s.divideLocked()
	}
	n.group = group
	n.log.Merge(d.Logs, s.share.logBytes)
	m := &n.minutes[start.Unix()/60%minutes]
	if !m.start.Equal(start) {
		*m = minute{start: start}
	}
	m.busiest = topclients.Merge(s.share.clients, m.busiest, d.Busiest)
	m.rejected = topclients.Merge(s.share.clients, m.rejected, d.Rejected)
	return api.DiagnosticsReceipt{Clients: s.share.clients}
}

// divideLocked trims all nodes if their share has changed.
func (s *store) divideLocked() {
	share := shareOf(len(s.nodes))
	if share == s.share {
		return
	}
	s.share = share
	for _, n := range s.nodes {
		n.log.Trim(share.logBytes)
		for i := range n.minutes {
			m := &n.minutes[i]
			m.busiest, m.rejected = topclients.Merge(share.clients, m.busiest), topclients.Merge(share.clients, m.rejected)
		}
	}
}

// Forget drops everything about a node.
func (s *store) Forget(id binnacle.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.nodes, id)
}

func (s *store) logs(id binnacle.NodeID) []api.LogLine {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.nodes[id]; n != nil {
		return n.log.Lines()
	}
	return nil
}

// Filter selects nodes. Its zero value selects all.
type Filter struct {
	Node   binnacle.NodeID
	Groups []binnacle.Group
}

func (s *store) clients(f Filter) api.Clients {
	since := time.Now().Truncate(time.Minute).Add(-(minutes - 1) * time.Minute)
	var busiest, rejected []api.ClientRanking
	s.mu.Lock()
	for id, n := range s.nodes {
		if f.Node != "" && f.Node != id || len(f.Groups) > 0 && !slices.Contains(f.Groups, n.group) {
			continue
		}
		for _, m := range n.minutes {
			if !m.start.Before(since) {
				busiest, rejected = append(busiest, m.busiest), append(rejected, m.rejected)
			}
		}
	}
	s.mu.Unlock()
	if since.Before(s.started) {
		since = s.started
	}
	return api.Clients{Since: since.UTC(), Busiest: mergeAll(busiest), Rejected: mergeAll(rejected)}
}

func mergeAll(rankings []api.ClientRanking) api.ClientRanking {
	var batches []api.ClientRanking
	for batch := range slices.Chunk(rankings, mergeBatch) {
		batches = append(batches, topclients.Merge(MaxClients, batch...))
	}
	return topclients.Merge(MaxClients, batches...)
}
