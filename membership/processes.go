package membership

import "net/netip"

// maxProcess limits the length of the process identifier that a node reports.
const maxProcess = 64

// processIndex finds nodes by the process that serves on them. nodeTable.mu guards it.
type processIndex struct {
	nodes map[string]*node // by Status.Process
	names map[*node]string // the other way round: few nodes have one
}

// set records which process serves on a node.
func (x processIndex) set(n *node, process string) {
	before := x.names[n]
	if process == before || len(process) > maxProcess {
		return
	}
	if x.nodes[before] == n {
		delete(x.nodes, before)
	}
	delete(x.names, n)
	if process != "" {
		x.nodes[process], x.names[n] = n, process
	}
}

// NodeOfProcess returns the node on which a process serves, if peer is that node's
// address. Any caller on that machine can already send telemetry as the node through
// its agent.
func (r *Registry) NodeOfProcess(process string, peer netip.Addr) (Record, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n := r.processes.nodes[process]
	if process == "" || n == nil || !n.rec.Revoked.IsZero() || r.nodes[n.rec.ID] != n || n.peer.Unmap() != peer.Unmap() {
		return Record{}, false
	}
	return n.rec, true
}
