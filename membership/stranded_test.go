package membership

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func (r *Registry) lastProbe(id binnacle.NodeID) time.Time {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.nodes[id].reach.tried
}

func TestStrandedNodes(t *testing.T) {
	leave := func(c *cluster, id binnacle.NodeID) { c.report(id, func(s *api.Status) { s.Leaving = true }) }
	revoke := func(c *cluster, id binnacle.NodeID) {
		if err := c.reg.Revoke(c.t.Context(), id, "admin"); err != nil {
			c.t.Fatal(err)
		}
	}
	reopen := func(l *listener) {
		l.closed.Store(true)
		time.Sleep(time.Hour)
		l.closed.Store(false)
		time.Sleep(departedProbeMax)
	}
	for name, tt := range map[string]struct {
		play                func(*cluster, binnacle.NodeID, *listener)
		stranded, condition bool
	}{
		"it has stopped": {func(c *cluster, id binnacle.NodeID, l *listener) { leave(c, id); l.closed.Store(true) }, false, false},
		"it starts again without contact": {func(c *cluster, id binnacle.NodeID, l *listener) {
			leave(c, id)
			l.closed.Store(true)
			time.Sleep(time.Hour)
			l.closed.Store(false)
			time.Sleep(2 * departedProbeMax)
		}, true, true},
		"it has just started again": {func(c *cluster, id binnacle.NodeID, l *listener) {
			leave(c, id)
			l.closed.Store(true)
			time.Sleep(time.Hour)
			for last := c.reg.lastProbe(id); c.reg.lastProbe(id).Equal(last); { // the next one is a minute away
				time.Sleep(time.Second)
			}
			l.closed.Store(false)
			c.reg.ProbeLeft(c.t.Context(), binnacle.DefaultGroup)
		}, true, false},
		"it has drained slowly": {func(c *cluster, id binnacle.NodeID, l *listener) {
			leave(c, id)
			time.Sleep(time.Minute)
			l.closed.Store(true)
		}, false, false},
		"another node has its address": {func(c *cluster, id binnacle.NodeID, _ *listener) { leave(c, id); c.enroll("next") }, false, false},
		"it has missed a rotation": {func(c *cluster, id binnacle.NodeID, l *listener) {
			leave(c, id)
			l.closed.Store(true)
			ring, fingerprint, err := c.authority.NextKeyring()
			if err != nil || c.authority.Adopt(ring, fingerprint) != nil || c.authority.EndOld() != nil {
				c.t.Fatal("the rotation failed", err)
			}
		}, true, true},
		"it is silent without a lease": {func(c *cluster, id binnacle.NodeID, _ *listener) {
			c.report(id, func(s *api.Status) { s.LeaseEnded = true })
			time.Sleep(time.Minute)
		}, true, false},
		"it is revoked and serves": {func(c *cluster, id binnacle.NodeID, _ *listener) { revoke(c, id) }, true, false},
		"it is revoked, and serves again": {func(c *cluster, id binnacle.NodeID, l *listener) {
			revoke(c, id)
			reopen(l)
		}, true, false},
		"it is revoked after its stop, and serves again": {func(c *cluster, id binnacle.NodeID, l *listener) {
			leave(c, id)
			revoke(c, id)
			reopen(l)
		}, true, false},
		"it is revoked, and another program has its address": {func(c *cluster, id binnacle.NodeID, l *listener) {
			revoke(c, id)
			reopen(l)
			if isRevoked, err := c.reg.DismissRevoked(c.t.Context(), id); !isRevoked || err != nil {
				c.t.Fatal("could not dismiss it", err)
			}
		}, false, false},
		"it is revoked, and calls after a month": {func(c *cluster, id binnacle.NodeID, _ *listener) {
			revoke(c, id)
			c.reg.sign(id, func(n *node) {
				n.rec.Revoked = n.rec.Revoked.AddDate(0, -1, 0)
				n.noteRevokedCall(time.Now())
			})
			time.Sleep(2 * revokedCallsWithin)
		}, true, false},
		"it is revoked and gone": {func(c *cluster, id binnacle.NodeID, l *listener) { revoke(c, id); l.closed.Store(true) }, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l listener
				c := newCluster(t, statetest.Memory(t), l.use)
				rec, _ := c.enroll("a")
				tt.play(c, rec.ID, &l)
				time.Sleep(20 * time.Second)
				stranded := slices.ContainsFunc(c.reg.Reports(rec.Group), func(r NodeReport) bool { return r.ID == rec.ID && r.Stranded != "" })
				n, _ := c.reg.Get(rec.ID, time.Now())
				condition := slices.ContainsFunc(n.Conditions, func(c api.Condition) bool { return c.Kind == api.CondStranded })
				if stranded != tt.stranded || condition != tt.condition {
					t.Errorf("stranded: %t, with the condition: %t; want %t, %t", stranded, condition, tt.stranded, tt.condition)
				}
			})
		})
	}
}
