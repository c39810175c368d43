package agent

// A new node's own file usually lacks the routes of its group. If such a node refuses
// the group's revision, it fails its health check, so that load balancers avoid it.
//
// This never applies to a node that has once run what its group wanted, even if that was
// its own file. Otherwise one bad first rollout would take a whole group out of service.

// markEstablished records that the node runs what its group wants, or once did.
func (s *supervisor) markEstablished() {
	if !s.ledger.Established {
		s.ledger.Established, s.ledger.RefusedFirst = true, false
		s.saveLedger()
	}
}

// markRefusedFirst records a refusal if the node is new. The caller saves the ledger.
func (s *supervisor) markRefusedFirst() {
	if !s.ledger.Established && s.run.ref.Number == 0 {
		s.ledger.RefusedFirst = true
		s.log.Error("the node fails its health check until it runs a revision of its group")
	}
}

// notReady reports whether the node must fail its health check. A node whose lease has
// ended ignores its plan and could never recover, so it is ready.
func (s *supervisor) notReady() bool {
	return s.ledger.RefusedFirst && (s.a.plan.Load() == nil || s.a.lease.member())
}
