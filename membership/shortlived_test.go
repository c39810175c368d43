package membership

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// forgetsShortLived checks which nodes are forgotten after a minute's absence.
func (c *cluster) forgetsShortLived(want ...binnacle.NodeID) {
	c.t.Helper()
	var got []binnacle.NodeID
	err := c.reg.ForgetShortLived(c.t.Context(), time.Minute, func(id binnacle.NodeID) error {
		got = append(got, id)
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		c.t.Fatalf("forgot %v, %v; want %v", got, err, want)
	}
}

func TestShortLivedNodesAreForgottenSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, statetest.Memory(t), nil)
		long, _ := c.enroll("long")
		c.report(long.ID, func(s *api.Status) { s.Leaving = true })
		c.token = c.newToken(api.NewToken{Kind: KindJoin, ShortLived: true})
		left, _ := c.enroll("left")
		lost, _ := c.enroll("lost")
		here, _ := c.enroll("here")
		c.report(left.ID, func(s *api.Status) { s.Leaving = true })
		after := func(d time.Duration, want ...binnacle.NodeID) {
			t.Helper()
			time.Sleep(d)
			c.report(here.ID, func(*api.Status) {})
			c.forgetsShortLived(want...)
		}
		after(59 * time.Second)
		after(time.Second, left.ID)
		after(44 * time.Second)
		after(time.Second, lost.ID)

		// The last node of a group may be silent because of the manager's own network.
		testkit.Step(time.Hour)
		c.forgetsShortLived()
		c.enroll("next")
		c.forgetsShortLived(here.ID)
	})
}

func TestLostShortLivedNodeReturns(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*cluster, *api.EnrollRequest) error
		status int // 0 if it is admitted
	}{
		"with its expired and used token": {func(*cluster, *api.EnrollRequest) error { return nil }, 0},
		"not with a wrong secret":         {func(_ *cluster, q *api.EnrollRequest) error { q.Secret = "x"; return nil }, 401},
		"not into another group":          {func(_ *cluster, q *api.EnrollRequest) error { q.Group = "other"; return nil }, 401},
		"not with another key": {func(c *cluster, q *api.EnrollRequest) error {
			key, err := pki.NewNodeKey()
			*q = c.request(key, "pod")
			return err
		}, 401},
		"not with a revoked token": {func(c *cluster, _ *api.EnrollRequest) error { return c.tokens.Revoke(c.t.Context(), c.token.ID) }, 401},
		"not too late": {func(c *cluster, _ *api.EnrollRequest) error {
			return c.reg.ExpireReadmissions(c.t.Context(), time.Now().Add(time.Second))
		}, 401},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, statetest.Memory(t), nil)
				other, _ := c.enroll("other")
				c.token = c.newToken(api.NewToken{Kind: KindJoin, ShortLived: true, UsesMax: 1, ExpiresIn: 60})
				key, err := pki.NewNodeKey()
				if err != nil {
					t.Fatal(err)
				}
				q := c.request(key, "pod")
				first, _, err := c.reg.Enroll(t.Context(), q, testPeer)
				if err != nil {
					t.Fatal(err)
				}
				testkit.Step(2 * time.Minute)
				c.report(other.ID, func(*api.Status) {})
				c.forgetsShortLived(first.ID)
				if err := tt.change(c, &q); err != nil {
					t.Fatal(err)
				}
				rec, _, err := c.reg.Enroll(t.Context(), q, testPeer)
				if tt.status != 0 {
					wantProblem(t, err, tt.status)
					return
				}
				if err != nil || !rec.ShortLived || rec.Name != "pod" || !c.reg.ReadmittedAt(rec.ID).Equal(time.Now()) {
					t.Fatalf("got %+v, %v; want the short-lived node pod", rec, err)
				}
				if again, _, err := c.reg.Enroll(t.Context(), q, testPeer); err != nil || again.ID != rec.ID {
					t.Errorf("repeated enrollment: got %s, %v; want %s", again.ID, err, rec.ID)
				}
				// An operator's decision stands.
				if err := c.reg.Forget(t.Context(), rec.ID, "alice"); err != nil {
					t.Fatal(err)
				}
				_, _, err = c.reg.Enroll(t.Context(), q, testPeer)
				wantProblem(t, err, 401)
			})
		})
	}
}

func TestForgottenRunningNodeIsReadmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, statetest.Memory(t), nil)
		c.token = c.newToken(api.NewToken{Kind: KindJoin, UsesMax: 2})
		key, err := pki.NewNodeKey()
		if err != nil {
			t.Fatal(err)
		}
		q := c.request(key, "gw")
		for _, want := range []time.Time{{}, time.Now()} {
			rec, _, err := c.reg.Enroll(t.Context(), q, testPeer)
			if got := c.reg.ReadmittedAt(rec.ID); err != nil || !got.Equal(want) {
				t.Fatalf("got a readmission at %v, %v; want %v", got, err, want)
			}
			if err := c.reg.Forget(t.Context(), rec.ID, "alice"); err != nil {
				t.Fatal(err)
			}
		}
		_, _, err = c.reg.Enroll(t.Context(), q, testPeer) // each enrollment has used the token
		wantProblem(t, err, 401)
	})
}
