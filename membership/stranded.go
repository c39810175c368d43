package membership

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A node is stranded if it may be serving although it has left or was revoked. It then gets
// nothing from the managers, so no revocation reaches it. The prober finds such nodes by their
// listeners.

const (
	// A node that has left is probed often at first, because most restarts follow soon.
	departedProbeMin, departedProbeMax = 2 * time.Second, time.Minute
	// revokedProbeFor bounds the probes of a revoked node that does not call, since another program may take its address.
	revokedProbeFor = 7 * 24 * time.Hour
	// revokedCallsWithin is how long a revoked node counts as running after a call. It calls once a minute.
	revokedCallsWithin = 150 * time.Second
)

// departure returns when a node that is worth probing has left or was revoked, or the zero time.
// The address of a short-lived node soon belongs to another program.
func (n *node) departure(now time.Time) time.Time {
	switch {
	case !n.rec.Revoked.IsZero():
		since := timerange.Later(n.rec.Revoked, n.reach.returned)
		isAddressLost := n.rec.Dismissed || n.rec.ShortLived && n.reach.gone
		if n.callsThoughRevoked(now) || !isAddressLost && now.Sub(since) < revokedProbeFor {
			return since
		}
		return time.Time{}
	case n.rec.ShortLived:
		return time.Time{}
	}
	return n.signs.LeftAt
}

// wantsDepartedReach reports whether the probe of a node that has left or was revoked is due.
func (n *node) wantsDepartedReach(now time.Time) bool {
	at := n.departure(now)
	return !at.IsZero() && !n.reach.trying && now.Sub(timerange.Later(n.reach.tried, n.signs.LeftAt)) >= min(max(now.Sub(at)/20, departedProbeMin), departedProbeMax)
}

// recordDepartedReach notes whether the listener of a node that has left or was revoked is open.
func (n *node) recordDepartedReach(now time.Time, open bool) {
	switch {
	case !open:
		n.reach.openSince, n.reach.gone = time.Time{}, !n.rec.Revoked.IsZero()
		if n.reach.reached { // The probes get through, so the node has stopped since its last call.
			n.reach.called = time.Time{}
		}
	case !n.reach.openSince.After(n.signs.LeftAt):
		n.reach.openSince, n.reach.reached = now, true
	}
}

// noteRevokedCall notes that a revoked node has called, as it does when it starts.
func (n *node) noteRevokedCall(now time.Time) {
	if !n.callsThoughRevoked(now) {
		n.reach.returned = now
	}
	n.reach.called = now
}

func (n *node) callsThoughRevoked(now time.Time) bool {
	return now.Sub(n.reach.called) < revokedCallsWithin
}

// whyRevokedServesLocked says why a revoked node may be serving, or returns "".
func (r *Registry) whyRevokedServesLocked(n *node, now time.Time) string {
	if n.callsThoughRevoked(now) {
		return "it was revoked, but still runs and calls the manager; stop it"
	}
	isUnprobed := n.signs.LeftAt.IsZero() && n.serving && !n.reach.gone
	isOpen := isUnprobed || n.reach.openSince.After(n.signs.LeftAt)
	if r.o.Reach == nil || !isOpen || n.departure(now).IsZero() || r.addressInUseLocked(n.address) {
		return ""
	}
	return "it was revoked, but " + n.address + " still accepts connections; stop it, or if another program listens there, run `binnacle nodes forget --revoked " + string(n.rec.ID) + "`"
}

// addressInUseLocked reports whether a member that has not left serves at this address.
func (t *nodeTable) addressInUseLocked(address string) bool {
	for _, n := range t.nodes {
		if n.address == address && n.rec.Revoked.IsZero() && n.signs.LeftAt.IsZero() {
			return true
		}
	}
	return false
}

// strandedLocked returns the condition of a stranded node, or nil.
func (r *Registry) strandedLocked(n *node, v Verdict, now time.Time) *api.Condition {
	stranded := func(since time.Time, cause string) *api.Condition {
		return &api.Condition{Kind: api.CondStranded, Since: since, Cause: cause}
	}
	switch {
	case !n.rec.Revoked.IsZero():
		if cause := r.whyRevokedServesLocked(n, now); cause != "" {
			return stranded(n.rec.Revoked, cause)
		}
	case v.State != api.Left || n.departure(now).IsZero():
	case r.leftBehind(n):
		return stranded(v.Since, "it has missed a rotation of the cluster key; give it a new join token, or forget it")
	// One probe is not enough: a node that starts listens before it polls, and one that stops
	// may still be draining.
	case n.reach.openSince.After(n.signs.LeftAt) && n.reach.tried.After(n.reach.openSince) && n.reach.tried.Sub(n.signs.LeftAt) > lingering && !r.addressInUseLocked(n.address):
		return stranded(n.reach.openSince, n.listensCause())
	}
	return nil
}

func (n *node) listensCause() string {
	return "it has left, but " + n.address + " accepts connections; let it reach a manager, or forget it"
}

// ProbeLeft probes the nodes of a group that have left or were revoked, so that Reports includes those that have
// started since their last probe. It takes at most reachTimeout.
func (r *Registry) ProbeLeft(ctx context.Context, g binnacle.Group) {
	var targets []target
	now := time.Now()
	r.mu.RLock()
	for id, n := range r.nodes {
		if r.o.Reach != nil && n.rec.Group == g && !n.departure(now).IsZero() {
			targets = append(targets, target{id, n.address, n.lastPeer()})
		}
	}
	r.mu.RUnlock()
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	var probes errgroup.Group
	probes.SetLimit(maxReaching)
	for _, t := range targets {
		probes.Go(func() error {
			if err := r.o.Reach(ctx, t.address, t.peer); err == nil || ctx.Err() == nil {
				r.sign(t.id, func(n *node) { n.recordDepartedReach(time.Now(), err == nil) })
			}
			return nil
		})
	}
	_ = probes.Wait() // none fails
}

// RevokedServing returns the revoked nodes that may be serving, ordered by name. No list of nodes has them.
func (r *Registry) RevokedServing() (reports []NodeReport) {
	now := time.Now()
	r.mu.RLock()
	defer r.mu.RUnlock()
	for id, n := range r.nodes {
		if n.rec.Revoked.IsZero() {
			continue
		}
		if cause := r.whyRevokedServesLocked(n, now); cause != "" {
			reports = append(reports, NodeReport{ID: id, Name: n.rec.Name, State: api.Left, Stranded: cause})
		}
	}
	slices.SortFunc(reports, func(a, b NodeReport) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return reports
}

// leftBehind reports whether the cluster key that a node has was ended.
func (r *Registry) leftBehind(n *node) bool {
	a := r.o.Authority
	return a.Rotated() && !a.Rotating() && !n.hasKey(a.Fingerprint())
}

// viewLocked returns a node as operators see it.
func (r *Registry) viewLocked(n *node, v Verdict, now time.Time) api.Node {
	view := n.view(v)
	if c := r.strandedLocked(n, v, now); c != nil {
		view.Conditions = append(view.Conditions, *c)
	}
	return view
}
