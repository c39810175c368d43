package manager

import (
	"net/netip"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle"
)

// programs knows which supervised programs send telemetry past their agents, by node.
type programs struct {
	mu    sync.Mutex
	seen  map[binnacle.NodeID][]program // the newest last
	nodes map[program]binnacle.NodeID
}

type program struct {
	process string
	peer    netip.Addr
}

// maxPrograms bounds the processes of one node. One that was replaced exports while it drains.
const maxPrograms = 4

// add reports whether a node's process is new.
func (p *programs) add(id binnacle.NodeID, one program) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.nodes[one] == id {
		return false
	}
	if p.nodes == nil {
		p.seen, p.nodes = map[binnacle.NodeID][]program{}, map[program]binnacle.NodeID{}
	}
	one.process = strings.Clone(one.process) // it points into the request
	p.seen[id], p.nodes[one] = append(p.seen[id], one), id
	if seen := p.seen[id]; len(seen) > maxPrograms {
		delete(p.nodes, seen[0])
		p.seen[id] = seen[1:]
	}
	return true
}

func (p *programs) nodeOf(one program) binnacle.NodeID {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.nodes[one]
}

func (p *programs) forget(id binnacle.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.seen[id] {
		delete(p.nodes, one)
	}
	delete(p.seen, id)
}

// nodeOfProgram attributes telemetry of a supervised program to its node. KrakenD, for
// one, sends where its own file says, and not to the agent.
func (m *Manager) nodeOfProgram(process string, peer netip.Addr) (binnacle.Origin, bool) {
	rec, ok := m.registry.NodeOfProcess(process, peer)
	if !ok {
		rec, ok = m.registry.Record(m.programs.nodeOf(program{process, peer}))
	}
	if !ok || !rec.Revoked.IsZero() {
		return binnacle.Origin{}, false
	}
	if m.programs.add(rec.ID, program{process, peer}) { // until its node was known it was a gateway of its own
		m.activity.Forget(binnacle.NodeID(process))
		m.senders.Forget(binnacle.NodeID(process))
	}
	o := binnacle.Origin{Managed: true, Cluster: m.authority.Cluster(), Node: rec.ID, Group: rec.Group, Peer: peer}
	if l := m.rollout.Ledger(rec.ID); l != nil && l.Applied != nil {
		o.Revision = l.Applied.Number
	}
	return o, true
}
