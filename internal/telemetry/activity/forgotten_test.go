package activity

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestRollupsOfAForgottenNodeAreStoredAndFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memRollups{}
		a := open(t, Options{Rollups: store})
		defer run(t, a)()
		testkit.Step(10 * time.Second)
		n := newFakeNode("n1")
		n.start = time.Now().Add(-time.Second)
		n.serve("/a", 200, 10, 0.01)
		n.call("b", 1, 200, 10, 0.01)
		feed(t, a, managed("n1", "default", 1), n.export(time.Now()))
		a.Forget("n1") // before anything is stored
		testkit.Step(5 * time.Minute)
		for _, kind := range []rollupKind{rollupNode, rollupNodeBackend, rollupNodeEven} {
			if got := store.increase(kind.def().Name, nil); got != 10 {
				t.Errorf("%s: the store has %d requests; want 10", kind.def().Name, got)
			}
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, s := range a.in.writer.series {
			t.Errorf("%s is still in memory", s.Labels)
		}
	})
}

type readmitted time.Time

func (r readmitted) ReadmittedAt(id binnacle.NodeID) time.Time {
	if id == "new" {
		return time.Time(r)
	}
	return time.Time{}
}

func TestReadmittedNodeIsNotCountedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memRollups{}
		o := countsIn("")
		o.ReadmittedAt = readmitted(time.Now().Add(time.Minute)).ReadmittedAt
		a := openOn(t, openStore(t, o), Options{Rollups: store})
		defer run(t, a)()
		testkit.Step(10 * time.Second)
		n := newFakeNode("old")
		n.start = time.Now().Add(-time.Second)
		n.serve("/a", 200, 1000, 0.01)
		feed(t, a, managed("old", "default", 1), n.export(time.Now()))
		a.Forget("old")
		testkit.Step(time.Minute)
		feed(t, a, managed("new", "default", 1), n.export(time.Now()))
		testkit.Step(10 * time.Second)
		n.serve("/a", 200, 7, 0.01)
		feed(t, a, managed("new", "default", 1), n.export(time.Now()))
		testkit.Step(time.Minute)
		if got := store.increase(rollupNode.def().Name, nil); got != 1007 {
			t.Errorf("the store has %d requests; want 1007", got)
		}
	})
}
