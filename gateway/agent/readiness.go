package agent

import (
	"encoding/json"
	"slices"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// A new node's own file usually lacks the routes of its group. If such a node refuses
// the group's revision, it fails its health check, so that load balancers avoid it.
//
// This never applies to a node that has once run what its group wanted, even if that was
// its own file. Otherwise one bad first rollout would take a whole group out of service.
//
// A new node whose own file has no routes at all fails its health check from its start,
// until it runs what its group wants.

// markEstablished records that the node runs what its group wants, or once did.
func (s *supervisor) markEstablished() {
	if s.a.isMember() {
		s.a.turnedAway.Store(false)
	}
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
	if s.awaitsRoutes(s.run) {
		return true
	}
	return s.ledger.RefusedFirst && (s.a.plan.Load() == nil || s.a.lease.member())
}

// awaitsRoutes reports whether run serves nothing, while the node's group may have something to serve.
func (s *supervisor) awaitsRoutes(run *prepared) bool {
	if run != nil && run.unavailable {
		return true
	}
	isUnheard := !s.ledger.Established || s.a.turnedAway.Load()
	return isUnheard && s.lacksRoutes(run)
}

// markTurnedAway records that a manager refuses the node, which will therefore get no routes.
func (a *Agent) markTurnedAway() {
	a.turnedAway.Store(true)
	a.supervisor.wakeUp()
}

// isMember reports whether a manager has accepted the node's last enrollment or poll.
func (a *Agent) isMember() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.join == joinMember
}

// lacksRoutes reports whether run is an own file that serves nothing. The file of a supervised
// program may have any format, so it is taken to have routes.
func (s *supervisor) lacksRoutes(run *prepared) bool {
	if run == nil || run.ref.Number != 0 || s.a.opts.Program != nil {
		return false
	}
	if run.hasRoutes == nil {
		run.hasRoutes = new(hasRoutes(run.effective))
	}
	return !*run.hasRoutes
}

// hasRoutes reports whether a configuration has an endpoint, an agent or a folder to serve.
func hasRoutes(config []byte) bool {
	var file struct {
		Endpoints []json.RawMessage `json:"endpoints"`
		Agents    []json.RawMessage `json:"async_agent"`
		Extra     map[string]any    `json:"extra_config"`
	}
	if json.Unmarshal(config, &file) != nil {
		return true
	}
	servesFiles := slices.ContainsFunc(blocks.All(), func(b blocks.Block) bool { return b.ServesFiles && b.In(file.Extra) != nil })
	return len(file.Endpoints)+len(file.Agents) > 0 || servesFiles
}
