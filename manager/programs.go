package manager

import (
	"net/netip"
	"sync"

	"github.com/binnacle-project/binnacle"
)

// programs knows which supervised programs send telemetry past their agents, by node.
type programs struct {
	mu   sync.Mutex
	last map[binnacle.NodeID]string // the process that was seen last
}

func (p *programs) forget(id binnacle.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.last, id)
}

// nodeOfProgram attributes telemetry of a supervised program to its node. KrakenD, for
// one, sends where its own file says, and not to the agent.
func (m *Manager) nodeOfProgram(process string, peer netip.Addr) (binnacle.Origin, bool) {
	rec, ok := m.registry.NodeOfProcess(process, peer)
	if !ok {
		return binnacle.Origin{}, false
	}
	m.programs.mu.Lock()
	isNew := m.programs.last[rec.ID] != process
	if isNew {
		if m.programs.last == nil {
			m.programs.last = map[binnacle.NodeID]string{}
		}
		m.programs.last[rec.ID] = process
	}
	m.programs.mu.Unlock()
	if isNew { // until its node was known it was a gateway of its own
		m.activity.Forget(binnacle.NodeID(process))
		m.senders.Forget(binnacle.NodeID(process))
	}
	o := binnacle.Origin{Managed: true, Cluster: m.authority.Cluster(), Node: rec.ID, Group: rec.Group, Peer: peer}
	if l := m.rollout.Ledger(rec.ID); l != nil && l.Applied != nil {
		o.Revision = l.Applied.Number
	}
	return o, true
}
