package membership

import (
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// IsNode reports whether id is registered, also if revoked.
func (r *Registry) IsNode(id binnacle.NodeID) bool { return r.has(id) }

// Record returns a node's registration.
func (r *Registry) Record(id binnacle.NodeID) (Record, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if n := r.nodes[id]; n != nil && n.rec.Revoked.IsZero() {
		return n.rec, true
	}
	return Record{}, false
}

// Names returns the name of each node that has a Record. The caller owns the map.
func (r *Registry) Names() map[binnacle.NodeID]string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	names := make(map[binnacle.NodeID]string, len(r.nodes))
	for id, n := range r.nodes {
		if n.rec.Revoked.IsZero() {
			names[id] = n.rec.Name
		}
	}
	return names
}

// Nodes returns all nodes, ordered by name and ID. Other packages add lease, ledger
// and activity. The caller owns the slice; labels are shared.
func (r *Registry) Nodes(now time.Time) []api.Node {
	return r.list(now, func(api.Node, Verdict) bool { return true })
}

// Get returns one node as Nodes does.
func (r *Registry) Get(id binnacle.NodeID, now time.Time) (api.Node, bool) {
	cutOff := r.cutOff()
	r.mu.RLock()
	defer r.mu.RUnlock()
	n := r.nodes[id]
	if n == nil || !n.rec.Revoked.IsZero() {
		return api.Node{}, false
	}
	return r.viewLocked(n, n.excused(StateOf(n.signs, now, r.o.Periods), cutOff), now), true
}

func (r *Registry) list(now time.Time, keep func(api.Node, Verdict) bool) []api.Node {
	cutOff := r.cutOff()
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := make([]api.Node, 0, len(r.nodes))
	for _, n := range r.nodes {
		if !n.rec.Revoked.IsZero() {
			continue
		}
		v := n.excused(StateOf(n.signs, now, r.o.Periods), cutOff)
		if view := r.viewLocked(n, v, now); keep(view, v) {
			out = append(out, view)
		}
	}
	sortNodes(out)
	return out
}

func (n *node) view(v Verdict) api.Node {
	view := api.Node{
		ID:            n.rec.ID,
		Name:          n.rec.Name,
		Group:         n.rec.Group,
		Labels:        n.rec.Labels,
		Address:       n.address,
		GossipAddress: n.gossipAddress,
		Version:       n.versionName,
		Managed:       true,
		ShortLived:    n.rec.ShortLived,
		State:         v.State,
		StateSince:    v.Since,
		StateCause:    v.Cause,
		Conditions:    v.Conditions,
		Enrolled:      n.rec.Enrolled,
		LastPoll:      n.signs.LastPoll,
	}
	if r := n.contact.report; r != nil {
		view.Commit, view.Certificates = r.Status.Commit, r.Status.Certificates
		if v.State == api.Alive || v.State == api.Suspect || v.ServesOn {
			view.Conditions = append(view.Conditions, reportedConditions(r.Status)...)
		}
	}
	if n.servesUnpolled(v) {
		view.Conditions = append(view.Conditions, api.Condition{Kind: api.CondNotPolling, Since: v.Since,
			Cause: "it gets no revisions or revocations; check its way to the manager's node port"})
	}
	n.setPhase(&view)
	return view
}

// reportedConditions returns the conditions that only the node itself can detect.
func reportedConditions(st api.Status) (conds []api.Condition) {
	if st.Unavailable != "" {
		conds = append(conds, unavailableCondition(st))
	}
	if st.NotReady && st.Attempted != nil {
		conds = append(conds, api.Condition{Kind: api.CondNotReady, Since: st.Attempted.Time,
			Cause: "it fails its health check until it runs a revision of its group"})
	}
	if st.Exemption != "" && st.Applied != nil {
		conds = append(conds, api.Condition{Kind: api.CondExempt, Since: st.Applied.Time,
			Cause: "a new node with the same allow block would refuse revision " + st.Applied.Number.String() + " at " + st.Exemption})
	}
	if st.TrustsEveryPeer && st.Applied != nil {
		conds = append(conds, api.Condition{Kind: api.CondTrustsEveryPeer, Since: st.Applied.Time,
			Cause: "revision " + st.Applied.Number.String() + " keeps the rule from before version 0.10: list your proxies in trusted_proxies of the router block"})
	}
	if st.UnlistedProxy != "" {
		conds = append(conds, api.Condition{Kind: api.CondProxyNotListed, Cause: st.UnlistedProxy})
	}
	if st.Kept != "" {
		conds = append(conds, api.Condition{Kind: api.CondRevisionKept, Cause: st.Kept})
	}
	if st.Unsaved != "" {
		conds = append(conds, api.Condition{Kind: api.CondStateUnsaved, Since: st.UnsavedSince, Cause: st.Unsaved})
	}
	if c := st.Credentials; c != nil && c.Unsaved != "" {
		conds = append(conds, api.Condition{Kind: api.CondRevocationsUnsaved, Since: c.UnsavedSince, Cause: c.Unsaved})
	}
	return conds
}

func unavailableCondition(st api.Status) api.Condition {
	c := api.Condition{Kind: api.CondUnavailable, Cause: st.Unavailable}
	if st.Attempted != nil {
		c.Since = st.Attempted.Time
	}
	return c
}

func sortNodes(nodes []api.Node) {
	slices.SortFunc(nodes, func(a, b api.Node) int {
		if c := strings.Compare(a.Name, b.Name); c != 0 {
			return c
		}
		return strings.Compare(string(a.ID), string(b.ID))
	})
}

// Ready returns the nodes that may get traffic. They serve, are not draining, and are
// alive or poll without a valid lease. Gossip's suspicion alone removes no node,
// because a load balancer's own checks are faster and more reliable.
func (r *Registry) Ready(now time.Time) []api.Node {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := []api.Node{}
	for _, n := range r.nodes {
		if v := StateOf(n.signs, now, r.o.Periods); n.isReady(v) {
			out = append(out, n.view(v))
		}
	}
	sortNodes(out)
	return out
}

func (n *node) isReady(v Verdict) bool {
	return n.rec.Revoked.IsZero() && n.serving && n.signs.DrainingSince.IsZero() &&
		(v.State == api.Alive || v.State == api.Suspect && !v.Doubted || v.ServesOn)
}

// InGroup returns the ids of a group's nodes, whatever their state, in order.
// The caller owns the slice.
func (r *Registry) InGroup(g binnacle.Group) []binnacle.NodeID {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := []binnacle.NodeID{}
	for id, n := range r.nodes {
		if n.rec.Group == g && n.rec.Revoked.IsZero() {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// AliveInGroup returns the ids of a group's nodes that are alive or suspect, in
// order. The caller owns the slice.
func (r *Registry) AliveInGroup(g binnacle.Group) []binnacle.NodeID {
	now := time.Now()
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := []binnacle.NodeID{}
	for id, n := range r.nodes {
		if n.rec.Group != g || !n.rec.Revoked.IsZero() {
			continue
		}
		if v := lifeOf(n.signs, now, r.o.Periods); v.State == api.Alive || v.State == api.Suspect {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// GossipReports returns the keyring ids (see gossip.KeyID) of the live nodes that
// gossip.
func (r *Registry) GossipReports() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	now := time.Now()
	var out []string
	for _, n := range r.nodes {
		if v := lifeOf(n.signs, now, r.o.Periods); n.rec.Revoked.IsZero() && n.gossipAddress != "" && (v.State == api.Alive || v.State == api.Suspect) {
			out = append(out, n.gossipKey)
		}
	}
	return out
}
