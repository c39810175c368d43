package activity

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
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
	type scene struct {
		suspended *fakeNode
		send      func(at time.Time)
		restart   func()
	}
	sendOneStream := func(s scene) {
		all := s.suspended.streams
		s.suspended.streams = all[:1]
		s.send(time.Now())
		s.suspended.streams = all
	}
	for name, resume := range map[string]func(scene){
		"whole export": func(s scene) { s.send(time.Now()) },
		"after a restart of the manager": func(s scene) {
			s.restart()
			s.send(time.Now())
		},
		"one stream at first": func(s scene) {
			sendOneStream(s)
			time.Sleep(time.Minute)
			s.send(time.Now())
		},
		"one stream, then a restart of the manager": func(s scene) {
			sendOneStream(s)
			s.restart()
			s.send(time.Now())
		},
		"old exports again": func(s scene) {
			first := *s.suspended.streams[0]
			s.suspended.streams[0].values = nil
			s.send(s.suspended.start.Add(time.Second))
			*s.suspended.streams[0] = first
			s.send(s.suspended.start.Add(10 * time.Second))
			s.send(time.Now())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := Options{Dir: t.TempDir()}
				a := open(t, o)
				stop := run(t, a)
				defer func() { stop() }()
				suspended, successor := newFakeNode("n1"), newFakeNode("n1")
				successor.process = "p2"
				serveEachRoute(t, a, suspended)
				for range 180 {
					serveEachRoute(t, a, successor)
				}
				resume(scene{
					suspended: suspended,
					send:      func(at time.Time) { feed(t, a, managed("n1", "default", 1), suspended.export(at)) },
					restart: func() {
						stop()
						a = open(t, o)
						stop = run(t, a)
					},
				})
				wantClusterTotal(t, a, 181*5)
				serveEachRoute(t, a, suspended)
				wantClusterTotal(t, a, 182*5)
			})
		})
	}
}

func TestStreamsAreFreedByProcessNotByTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := open(t, Options{Dir: t.TempDir()})
		stop := run(t, a)
		old, running := newFakeNode("n1"), newFakeNode("n1")
		running.process = "p2"
		serveEachRoute(t, a, old)
		serveEachRoute(t, a, running)
		// From now on, both leave out some of their streams.
		old.streams, running.streams = old.streams[:1], running.streams[:1]
		feed(t, a, managed("n1", "default", 1), old.export(time.Now()))
		for range 30 {
			testkit.Step(time.Minute)
			feed(t, a, managed("n1", "default", 1), running.export(time.Now()))
		}
		stop()
		if a.StreamUsage().Streams != 5 {
			t.Errorf("got %d streams; want the 5 of the running process", a.StreamUsage().Streams)
		}
	})
}

// Two processes export in the same second. Then one falls silent, and the other leaves out
// most of its streams. In the end both send everything again.
func TestLeftOutStreamsAreNotCountedTwice(t *testing.T) {
	for _, restartAfter := range []int{0, 1, 29} {
		t.Run(fmt.Sprintf("manager restarts after %d minutes", restartAfter), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := Options{Dir: t.TempDir()}
				a := open(t, o)
				stop := run(t, a)
				defer func() { stop() }()
				send := func(n *fakeNode) { feed(t, a, managed("n1", "default", 1), n.export(time.Now())) }
				old, running := newFakeNode("n1"), newFakeNode("n1")
				running.process = "p2"
				serveEachRoute(t, a, old)
				serveEachRoute(t, a, running)
				send(old)
				all := running.streams
				running.streams = all[:1]
				for minute := range 30 {
					if minute == restartAfter {
						stop()
						a = open(t, o)
						stop = run(t, a)
					}
					testkit.Step(time.Minute)
					send(running)
				}
				running.streams = all
				send(running)
				send(old)
				wantClusterTotal(t, a, 2*5)
			})
		})
	}
}

func TestStreamsOutlastAnOutageOfTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := open(t, Options{Dir: t.TempDir()})
		defer run(t, a)()
		n := newFakeNode("n1")
		serveEachRoute(t, a, n)
		testkit.Step(time.Hour)
		serveEachRoute(t, a, n)
		testkit.Step(61 * time.Second) // No spool comes.
		wantClusterTotal(t, a, 2*5)
	})
}

func TestRestartsAndRevisionsLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memRollups{}
		a := open(t, Options{Dir: t.TempDir(), Rollups: store})
		run(t, a)
		var first [2]int
		for life := range 4 {
			n := newFakeNode("n1")
			n.process = fmt.Sprint(life)
			n.serve("/idle", 200, 1, 0.01)
			for range 6 * 6 {
				n.serve("/a", 500, 1, 0.01)
				n.call("b", 81, 500, 1, 0.01)
				testkit.Step(10 * time.Second)
				feed(t, a, managed("n1", "default", binnacle.Revision(1+life%3)), n.export(time.Now()))
			}
			streams := a.StreamUsage().Streams
			a.mu.Lock()
			// The two counters of each revision stay for an hour.
			size := [2]int{streams, len(a.in.writer.series) - 2*min(life, 2)}
			if life == 0 {
				first = size
			} else if size != first {
				t.Errorf("life %d: got %v streams and roll-ups; want %v", life, size, first)
			}
			a.mu.Unlock()
		}
		testkit.Step(20 * time.Second)
		for _, name := range []string{binnacle.RollupEndpoint, binnacle.RollupEndpointEven} {
			if got := store.increase(name, nil); got != 4*37 {
				t.Errorf("%s: got %d requests; want %d, also of the revision that returned", name, got, 4*37)
			}
		}
		// Revision 2 ran for six minutes. An idle series is written in full for the first.
		for _, s := range store.all() {
			most := map[string]int{binnacle.RollupEndpoint: 16, binnacle.RollupEndpointEven: 50}[s.labels.Get("__name__")]
			if s.labels.Get("http_route") == "/idle" && s.labels.Get("revision") == "2" && (len(s.samples) > most || len(s.samples) < 12) {
				t.Errorf("%s: got %d samples; want 12 to %d", s.labels, len(s.samples), most)
			}
		}
	})
}
