package activity

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// serveEachRoute adds one request to each of five routes, and exports after an interval.
func serveEachRoute(t *testing.T, a *Aggregator, n *fakeNode) {
	t.Helper()
	for i := range 5 {
		n.serve(fmt.Sprintf("/%d", i), 200, 1, 0.01)
	}
	time.Sleep(10 * time.Second)
	feed(t, a, managed(n.id, "default", 1), n.export(time.Now()))
}

func wantClusterTotal(t *testing.T, a *Aggregator, want uint64) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	if got := a.keys.get(keyID{kind: kindCluster}).total; got != want {
		t.Errorf("got %d requests; want %d", got, want)
	}
}

func TestEndedProcessesLeaveRoomForNewOnes(t *testing.T) {
	sameNode := func(int) string { return "n1" }
	newNode := func(life int) string { return fmt.Sprint("n", life) }
	for name, c := range map[string]struct {
		limits Options
		node   func(life int) string
	}{
		"restarts at a sender's limit": {Options{MaxStreamsPerSender: 10}, sameNode},
		"restarts at the total limit":  {Options{MaxStreams: 10}, sameNode},
		"new nodes at the total limit": {Options{MaxStreams: 10}, newNode},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := open(t, c.limits)
				defer run(t, a)()
				const lives, exports = 5, 180
				for life := range lives {
					n := newFakeNode(c.node(life))
					n.process = fmt.Sprint(life)
					for range exports {
						serveEachRoute(t, a, n)
					}
				}
				wantClusterTotal(t, a, lives*exports*5)
			})
		})
	}
}

func TestSuspendedProcessIsNotCountedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := open(t, Options{})
		defer run(t, a)()
		suspended, successor := newFakeNode("n1"), newFakeNode("n1")
		successor.process = "p2"
		serveEachRoute(t, a, suspended)
		for range 180 {
			serveEachRoute(t, a, successor)
		}
		time.Sleep(time.Second)
		feed(t, a, managed("n1", "default", 1), suspended.export(time.Now()))
		wantClusterTotal(t, a, 181*5)

		suspended.serve("/new", 200, 1, 0.01)
		serveEachRoute(t, a, suspended)
		wantClusterTotal(t, a, 182*5+1)
	})
}

func TestStreamsOutlastAnOutageOfTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := open(t, Options{})
		defer run(t, a)()
		n := newFakeNode("n1")
		serveEachRoute(t, a, n)
		time.Sleep(24 * time.Hour)
		serveEachRoute(t, a, n)
		wantClusterTotal(t, a, 2*5)
	})
}

func TestStreamsOfEndedProcessesInACheckpointAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{Dir: t.TempDir()}
		a := open(t, o)
		stop := run(t, a)
		var n *fakeNode
		for life := range 3 {
			n = newFakeNode("n1")
			n.process = fmt.Sprint(life)
			serveEachRoute(t, a, n)
		}
		stop()

		a = open(t, o)
		stop = run(t, a)
		for range 180 {
			serveEachRoute(t, a, n)
		}
		stop()
		wantClusterTotal(t, a, 183*5)
		if a.streams != 5 {
			t.Errorf("got %d streams; want the 5 of the running process", a.streams)
		}
	})
}
