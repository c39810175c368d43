package membership

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/membership/pki"
)

func TestUnknownNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, other := newCluster(t, statetest.Memory(t), nil), newCluster(t, statetest.Memory(t), nil)
		want := func(c *cluster, g binnacle.Group, names ...string) {
			t.Helper()
			var got []string
			for _, r := range c.reg.Reports(g) {
				if r.Stranded != "" {
					got = append(got, r.Name)
				}
			}
			if !slices.Equal(got, names) {
				t.Errorf("group %s misses %v; want %v", g, got, names)
			}
		}
		key, err := pki.NewNodeKey()
		if err != nil {
			t.Fatal(err)
		}
		cert, _, err := c.authority.IssueNode([]byte(c.request(key, "late").CSR), "n-late")
		if err != nil {
			t.Fatal(err)
		}
		call := func(name string, g binnacle.Group) {
			c.reg.NoteUnknown(t.Context(), connection(t, cert, key), name, g, testPeer)
		}

		call("", "")
		want(c, "default", "n-late")
		call("late", "edge")
		call("", "")
		want(c, "default")
		want(c, "edge", "late")

		// Managers that pass it back and forth do not keep it alive.
		time.Sleep(unknownFor - time.Second)
		other.reg.MergeUnknown(c.reg.Unknown(), time.Now())
		c.reg.MergeUnknown(other.reg.Unknown(), time.Now())
		want(other, "edge", "late")
		time.Sleep(2 * time.Second)
		want(c, "edge")
		want(other, "edge")

		call("late", "edge")
		want(c, "edge", "late")
		if _, _, err := c.reg.Enroll(t.Context(), c.request(key, "late"), testPeer); err != nil {
			t.Fatal(err)
		}
		want(c, "edge")

		for _, left := range []bool{false, true} {
			rec, conn := c.enroll("forgotten")
			c.report(rec.ID, func(s *api.Status) { s.Leaving = left })
			if err := c.reg.Forget(t.Context(), rec.ID, "admin"); err != nil {
				t.Fatal(err)
			}
			c.reg.NoteUnknown(t.Context(), conn, rec.Name, rec.Group, testPeer)
			want(c, "default")
		}

		many := make([]UnknownNode, 2*maxUnknown)
		for i := range many {
			many[i].KeyFP = strconv.Itoa(i)
		}
		c.reg.MergeUnknown(many, time.Now())
		if len(c.reg.Unknown()) != maxUnknown {
			t.Errorf("%d unknown nodes are kept; want %d", len(c.reg.Unknown()), maxUnknown)
		}
	})
}
