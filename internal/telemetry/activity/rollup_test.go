package activity

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestRollupLabels(t *testing.T) {
	n1 := binnacle.Origin{Managed: true, Group: "g", Revision: 7, Node: "n1"}
	for _, tc := range []struct {
		kind    rollupKind
		from    binnacle.Origin
		outcome binnacle.Outcome
		port    int
		want    string
	}{
		{rollupGroup, binnacle.Origin{Managed: true, Group: "default", Node: "n1"}, binnacle.OK, 80, `{__name__="group:http_server_request_duration_seconds", group="default", outcome="ok", revision="0"}`},
		{rollupNode, n1, binnacle.Error, 80, `{__name__="node:http_server_request_duration_seconds", group="g", instance="n1", outcome="error", revision="7"}`},
		{rollupEndpoint, n1, binnacle.ClientError, 80, `{__name__="endpoint:http_server_request_duration_seconds", group="g", http_request_method="GET", http_route="/a", outcome="client_error", revision="7"}`},
		{rollupBackend, n1, binnacle.Limited, 80, `{__name__="backend:http_client_request_duration_seconds", group="g", outcome="limited", revision="7", server_address="b", server_port="80"}`},
		{rollupNodeBackend, binnacle.Origin{Node: "k@::1"}, binnacle.OK, 0, `{__name__="node_backend:http_client_request_duration_seconds", instance="k@::1", outcome="ok", server_address="b"}`},
	} {
		l := tc.kind.idOf(tc.from, &tally.Key{Method: "GET", Route: "/a", Backend: binnacle.MakeBackendID("b", tc.port), Status: 500, Outcome: tc.outcome}).labels()
		if got := l.String(); got != tc.want {
			t.Errorf("labels: got %s; want %s", got, tc.want)
		}
	}
}

// TestRollupsAreExactFromTheFirstSample: what a query over the roll-ups adds
// up is what happened, in each roll-up and outcome.
func TestRollupsAreExactFromTheFirstSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		roll := &memRollups{}
		a := open(t, Options{Rollups: roll})
		run(t, a)
		testkit.Step(3 * time.Second)
		n1, n2 := newFakeNode("n1"), newFakeNode("n2")
		n2.form = "explicit"
		for i := range 12 {
			testkit.Step(10 * time.Second)
			n1.serve("/a", 200, 10, 0.01)
			n2.serve("/a", 200, 20, 0.02)
			if i%4 == 3 { // an outcome that is rare begins and pauses
				n1.serve("/a", 503, 2, 0.5)
			}
			n1.call("b", 81, 200, 10, 0.01)
			for _, n := range []*fakeNode{n1, n2} {
				feed(t, a, managed(n.id, "default", 1), n.export(time.Now()))
			}
		}
		testkit.Step(20 * time.Second)
		for _, tc := range []struct {
			name  string
			match map[string]string
			want  uint64
		}{
			{binnacle.RollupGroup, map[string]string{"outcome": "ok"}, 360},
			{binnacle.RollupGroup, map[string]string{"outcome": "error"}, 6},
			{binnacle.RollupNode, map[string]string{"instance": "n1"}, 126},
			{binnacle.RollupNode, map[string]string{"instance": "n2", "group": "default", "revision": "1"}, 240},
			{binnacle.RollupEndpoint, map[string]string{"http_route": "/a", "http_request_method": "GET"}, 366},
			{binnacle.RollupBackend, map[string]string{"server_address": "b", "server_port": "81"}, 120},
			{binnacle.RollupNodeBackend, map[string]string{"server_address": "b", "instance": "n1"}, 120},
		} {
			if got := roll.increase(tc.name, tc.match); got != tc.want {
				t.Errorf("%s%v: got an increase of %d; want %d", tc.name, tc.match, got, tc.want)
			}
		}
		for _, s := range roll.all() {
			if s.samples[0].h.Count != 0 {
				t.Errorf("%s begins with %d; want a zero sample", s.labels, s.samples[0].h.Count)
			}
			for _, x := range s.samples {
				if err := x.h.Validate(); err != nil {
					t.Errorf("%s: %v", s.labels, err)
				}
			}
		}
	})
}

// TestRollupsEndWithTheirSenders: a gap is a gap.
func TestRollupsEndWithTheirSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		roll := &memRollups{}
		a := open(t, Options{Dir: t.TempDir(), Rollups: roll})
		run(t, a)
		n := newFakeNode("n1")
		export := func() { feed(t, a, managed("n1", "default", 1), n.export(time.Now())) }
		for range 3 {
			testkit.Step(10 * time.Second)
			n.serve("/a", 200, 10, 0.01)
			export()
		}
		silent := time.Now()
		testkit.Step(5 * time.Minute)
		for _, s := range roll.all() {
			last := s.samples[len(s.samples)-1]
			if last.h != nil {
				t.Errorf("%s: the newest sample is no stale marker", s.labels)
			}
			if after := time.UnixMilli(last.t).Sub(silent); after > 100*time.Second {
				t.Errorf("%s: ends %v after its sender", s.labels, after)
			}
		}
		// It comes back.
		n.serve("/a", 200, 1000, 0.01)
		export() // after an outage, with no spool to say when
		testkit.Step(10 * time.Second)
		n.serve("/a", 200, 7, 0.01)
		export()
		testkit.Step(15 * time.Second)
		if got := roll.increase(binnacle.RollupNode, nil); got != 37 {
			t.Errorf("increase: got %d; want 37", got)
		}
		testkit.Step(time.Minute)
		if got := roll.increase(binnacle.RollupNode, map[string]string{tally.LabelLate: "1"}); got != 1000 {
			t.Errorf("late increase: got %d; want 1000", got)
		}
	})
}

func TestBakeWritesEveryTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		roll := &memRollups{}
		a := open(t, Options{Rollups: roll})
		run(t, a)
		a.SetBake("canary", true)
		nodes := map[binnacle.Group]*fakeNode{"canary": newFakeNode("n1"), "default": newFakeNode("n2")}
		for range 30 {
			testkit.Step(2 * time.Second)
			for g, n := range nodes {
				n.serve("/a", 200, 1, 0.01)
				feed(t, a, managed(n.id, g, 1), n.export(time.Now()))
			}
		}
		testkit.Step(11 * time.Second)
		for g, atLeast := range map[string]int{"canary": 30, "default": 6} {
			s := roll.one(labels.FromStrings("__name__", binnacle.RollupNode, "instance", nodes[binnacle.Group(g)].id, "group", g, "outcome", "ok", "revision", "1"))
			if got := len(s.samples); got < atLeast || g == "default" && got > 9 {
				t.Errorf("%s: got %d samples; want about %d", g, got, atLeast)
			}
			if got := roll.increase(binnacle.RollupNode, map[string]string{"group": g}); got != 30 {
				t.Errorf("%s: got an increase of %d; want 30", g, got)
			}
		}
		a.SetBake("canary", false)
	})
}

// keptRollups keeps what it is given, as a follower does for a remote engine.
type keptRollups struct {
	kept, copies [][]RollupSample
}

func (k *keptRollups) Append(samples []RollupSample) error {
	k.kept, k.copies = append(k.kept, samples), append(k.copies, slices.Clone(samples))
	return nil
}

func TestStoreMayKeepItsSamples(t *testing.T) {
	store, n := &keptRollups{}, newFakeNode("n1")
	a := open(t, Options{Rollups: store})
	for i := range 3 {
		at := time.Now().Add(time.Duration(i) * rollupStep)
		a.in.now = func() time.Time { return at }
		n.serve("/a", 200, 1, 0.01)
		feed(t, a, managed(n.id, "default", 1), n.export(at))
		a.tick(at, false)
	}
	if len(store.kept) < 2 || !slices.EqualFunc(store.kept, store.copies, slices.Equal) {
		t.Errorf("got %v; want several appends, unchanged: %v", store.kept, store.copies)
	}
}

func TestStoreRefusesForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		roll := &memRollups{fail: errors.New("disk full")}
		a := open(t, Options{Rollups: roll})
		run(t, a)
		n := newFakeNode("n1")
		for i := range 9 {
			testkit.Step(10 * time.Second)
			if i == 5 {
				roll.setFail(nil)
			}
			n.serve("/a", 200, 10, 0.01)
			feed(t, a, managed("n1", "default", 1), n.export(time.Now()))
		}
		testkit.Step(20 * time.Second)
		if got := roll.increase(binnacle.RollupGroup, nil); got != 90 {
			t.Errorf("increase: got %d; want 90", got)
		}
	})
}

// life is a manager that may be killed; nodes and store outlive it.
type life struct {
	t    *testing.T
	dir  string
	roll *memRollups
	way  *term
	a    *Aggregator
	stop func()
}

func (l *life) start() {
	l.way = newTerm(l.roll)
	l.a = open(l.t, Options{Dir: l.dir, Rollups: l.way})
	l.stop = run(l.t, l.a)
}

// kill abandons the aggregator as kill -9 does: what it writes at its end goes
// nowhere.
func (l *life) kill() {
	if err := l.a.store.SyncTraffic(); err != nil { // as the receiver does before it acknowledges
		l.t.Fatal(err)
	}
	l.dir = copyOf(l.t, l.dir)
	l.way.killed.Store(true)
	l.stop()
}

// TestRestarts sends a steady load through clean and hard restarts, short and
// long ones: the totals are exact, and so are the roll-ups, and the
// windows are filled again.
func TestRestarts(t *testing.T) {
	for _, tc := range []struct {
		name  string
		kill  bool
		old   int // age of the saved state, in s
		away  time.Duration
		short bool // short enough for live increases to go on
	}{
		{"stopped for 4 s", false, 20, 4 * time.Second, true},
		{"killed, back after 4 s", true, 20, 4 * time.Second, true},
		{"killed just after a tick", true, 28, 4 * time.Second, true},
		{"killed just before a fold", true, 50, 4 * time.Second, true},
		{"stopped for 10 min", false, 0, 10 * time.Minute, false},
		{"killed, back after 10 min", true, 0, 10 * time.Minute, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &life{t: t, dir: t.TempDir(), roll: &memRollups{}}
				nodes := []*fakeNode{newFakeNode("n1"), newFakeNode("n2"), newFakeNode("n3")}
				nodes[1].form, nodes[2].form = "explicit", "krakend"
				var sent uint64
				tick := 0
				// Each node serves 3 requests a second and exports every ten
				// seconds, each at its own time; what nobody hears is lost.
				pass := func(d time.Duration, heard bool) {
					for range int(d / time.Second) {
						time.Sleep(time.Second)
						tick++
						for i, n := range nodes {
							n.serve("/a", 200, 3, 0.01)
							n.call("b", 81, 200, 3, 0.005)
							sent += 3
							if tick%10 == i*3 && heard {
								feed(t, l.a, managed(n.id, "default", 1), n.export(time.Now()))
							}
						}
					}
				}
				finish := func() uint64 {
					for _, n := range nodes {
						feed(t, l.a, managed(n.id, "default", 1), n.export(time.Now()))
					}
					step()
					var sum uint64
					for _, act := range l.a.Nodes(time.Minute) {
						sum += act.RequestsTotal
					}
					return sum
				}
				l.start()
				pass(time.Duration(183+tc.old)*time.Second, true)
				if tc.kill {
					l.kill()
				} else {
					l.stop()
				}
				pass(tc.away, false)
				l.start()
				testkit.Step(time.Millisecond)
				if tc.short && tc.old < 30 {
					// The windows are there before any node has reported.
					if got := l.a.Cluster(5 * time.Minute); requests(got) < 1600 || total(got) < 1600 {
						t.Errorf("refilled: got %+v; want most of 1827 requests", got)
					}
					if got := requests(l.a.Backends(5 * time.Minute)["b:81"]); got < 1000 {
						t.Errorf("refilled backend: got %d", got)
					}
				}
				pass(200*time.Second, true)
				if got := finish(); got != sent {
					t.Errorf("requests_total: got %d; want %d", got, sent)
				}
				testkit.Step(11 * time.Second)
				for _, name := range []string{binnacle.RollupNode, binnacle.RollupEndpoint, binnacle.RollupNodeBackend} {
					if got := l.roll.increase(name, nil); got != sent {
						t.Errorf("%s: got %d; want %d", name, got, sent)
					}
				}
				w := requests(l.a.Cluster(time.Minute))
				if w < 47*9 || w > 560 {
					t.Errorf("last minute: got %d; want those of its 47 s with traffic, and up to an export more", w)
				}
			})
		})
	}
}

// TestLostStore wants the totals to begin with what nodes report, and the roll-ups to get nothing twice.
func TestLostStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &life{t: t, dir: t.TempDir(), roll: &memRollups{}}
		n := newFakeNode("n1")
		pass := func(steps int) {
			for range steps {
				time.Sleep(10 * time.Second)
				n.serve("/a", 200, 10, 0.01)
				feed(t, l.a, managed("n1", "default", 1), n.export(time.Now()))
			}
		}
		l.start()
		pass(20)
		testkit.Step(11 * time.Second)
		l.stop()
		l.dir = t.TempDir()
		l.start()
		pass(1)
		step()
		if got := total(l.a.Nodes(time.Minute)["n1"]); got != 210 {
			t.Errorf("total: got %d; want 210, all that the process counted", got)
		}
		pass(20)
		testkit.Step(11 * time.Second)
		if got := l.roll.increase(binnacle.RollupNode, nil); got < 390 || got > 410 {
			t.Errorf("roll-ups: got %d; want 400", got)
		}
	})
}

func TestDuplicateAfterARestart(t *testing.T) {
	for _, form := range []string{"exp", "delta"} {
		synctest.Test(t, func(t *testing.T) {
			l := &life{t: t, dir: t.TempDir(), roll: &memRollups{}}
			l.start()
			n := newFakeNode("n1")
			n.form = form
			var last pmetric.Metrics
			for range 3 {
				testkit.Step(10 * time.Second)
				n.serve("/a", 200, 10, 0.01)
				last = n.export(time.Now())
				feed(t, l.a, managed("n1", "default", 1), last)
			}
			testkit.Step(time.Second)
			l.stop()
			l.start()
			feed(t, l.a, managed("n1", "default", 1), last)
			step()
			if got := total(l.a.Nodes(time.Minute)["n1"]); got != 30 {
				t.Errorf("%s: got %d; want 30", form, got)
			}
		})
	}
}

// TestIdlePairsPause: what a node that exports every 15 s tells
// of its backends is exact; after a pause the old value
// stands at the tick before.
func TestIdlePairsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		roll := &memRollups{}
		a := open(t, Options{Rollups: roll})
		stop := run(t, a)
		n := newFakeNode("n1")
		pass := func(exports int, calls bool) {
			for range exports {
				time.Sleep(15 * time.Second)
				n.serve("/a", 200, 10, 0.01)
				if calls {
					n.call("b", 81, 200, 10, 0.01)
				}
				feed(t, a, managed("n1", "default", 1), n.export(time.Now()))
			}
		}
		pair := labels.FromStrings("__name__", binnacle.RollupNodeBackend, "group", "default", "instance", "n1", "outcome", "ok", "revision", "1", "server_address", "b", "server_port", "81")
		pass(41, true)
		for _, name := range []string{binnacle.RollupNodeBackend, binnacle.RollupNode, binnacle.RollupBackend} {
			if got := roll.increase(name, nil); got < 390 || got > 410 {
				t.Errorf("%s: got an increase of %d; want 410 or what the newest export told less", name, got)
			}
		}
		pass(9, false)
		pass(1, true)
		pass(2, false)
		s := roll.one(pair).samples
		at := len(s) - 1
		for s[at].h.Count == s[at-1].h.Count {
			at--
		}
		if got := time.Duration(s[at].t-s[at-1].t) * time.Millisecond; got != rollupStep || s[at].h.Count-s[at-1].h.Count != 10 {
			t.Errorf("after a pause: got an increase of %d over %v; want 10 over %v", s[at].h.Count-s[at-1].h.Count, got, rollupStep)
		}
		pass(1, true)
		stop()
		if got := roll.increase(binnacle.RollupNodeBackend, nil); got != 430 {
			t.Errorf("at the end: got an increase of %d; want 430", got)
		}
	})
}

// sharedRollups are those of a manager in a group.
type sharedRollups struct{ memRollups }

func (*sharedRollups) IsShared() bool { return true }

// A new leader continues from its own counts, so they must have risen when those of the old leader did.
func TestManagersAgreeOnAnExportJustBeforeATick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first, second sharedRollups
		receiver := open(t, Options{Rollups: &first})
		peer := open(t, Options{Rollups: &second})
		run(t, receiver)
		run(t, peer)
		n := newFakeNode("n1")
		testkit.Step(900 * time.Millisecond)
		for range 4 {
			testkit.Step(9 * time.Second)
			n.serve("/a", 200, 10, 0.01)
			export := n.export(time.Now())
			feed(t, receiver, managed(n.id, "default", 1), export)
			testkit.Step(time.Second)
			feed(t, peer, managed(n.id, "default", 1), export)
		}
		if a, b := first.increase(binnacle.RollupNode, nil), second.increase(binnacle.RollupNode, nil); a != 30 || b != 30 {
			t.Errorf("got %d requests at the receiver and %d at its peer; want the first 30 at both", a, b)
		}
	})
}
