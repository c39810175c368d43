package membership

import "net/netip"

// maxProcess limits the length of the process identifier that a node reports.
const maxProcess = 64

// setProcessLocked records which process serves on a node.
func (r *Registry) setProcessLocked(n *node, process string) {
	before := r.procOf[n]
	if process == before || len(process) > maxProcess {
		return
	}
	if r.byProc[before] == n {
		delete(r.byProc, before)
	}
	delete(r.procOf, n)
	if process != "" {
		r.byProc[process], r.procOf[n] = n, process
	}
}

// NodeOfProcess returns the node on which a process serves, if peer is that node's
// address. Any caller on that machine can already send telemetry as the node through
// its agent.
func (r *Registry) NodeOfProcess(process string, peer netip.Addr) (Record, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n := r.byProc[process]
	if process == "" || n == nil || !n.rec.Revoked.IsZero() || r.nodes[n.rec.ID] != n || n.peer.Unmap() != peer.Unmap() {
		return Record{}, false
	}
	return n.rec, true
}
