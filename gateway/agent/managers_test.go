package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

var threeManagers = []string{"10.0.0.1:9899", "10.0.0.2:9899", "10.0.0.3:9899"}

const balancer = "balancer:9899"

func TestRankingSpreadsNodesAndMovesFew(t *testing.T) {
	const nodes = 12000
	shares := map[[2]string]int{} // by first and second choice
	for i := range nodes {
		id := binnacle.NodeID(fmt.Sprintf("n-%d", i))
		r := rankManagers(id, threeManagers, []string{threeManagers[0], balancer})
		shares[[2]string(r)]++
		grown := rankManagers(id, append([]string{"new:1", "no port", "http://plain"}, threeManagers...), []string{balancer})
		if len(r) != 4 || r[3] != balancer || !slices.Equal(without(grown, "new:1"), r) {
			t.Fatalf("%s: got %v, and %v with a fourth manager; want the same order, the balancer last", id, r, grown)
		}
	}
	for choices, n := range shares {
		if even := nodes / 6; n < even*9/10 || n > even*11/10 {
			t.Errorf("%d nodes choose %v; want about %d", n, choices, even)
		}
	}
}

// fault is what is wrong with a simulated manager.
type fault string

const (
	healthy    fault = ""
	killed     fault = "killed"
	paused     fault = "paused"
	firewalled fault = "firewalled"
	noQuorum   fault = "without quorum"
	diskFull   fault = "disk full"
	lagging    fault = "lagging"
	shedding   fault = "shedding polls" // with Retry-After: 20
)

// simGroup is a manager group on in-memory connections, for virtual time, with the
// poll loop, the reporter and the relay of one real agent.
type simGroup struct {
	t      *testing.T
	agent  *Agent
	choice []string // the node's ranking of threeManagers

	mu       sync.Mutex
	plan     api.Plan
	faults   map[string]fault
	changed  chan struct{}
	held     map[string]int // polls, by address
	reported string         // the address that took the last report
	reports  int            // the number of that report
	exported string         // the address that took the last export
}

func startSimGroup(t *testing.T, planned []string, faults map[string]fault) *simGroup {
	g := &simGroup{t: t, faults: faults, changed: make(chan struct{}), held: map[string]int{}, choice: rankManagers("n-1", threeManagers, nil),
		plan: api.Plan{Epoch: 7, Serial: 10, Managers: planned, Poll: api.PollPlan{Phase: 3}}}
	o := DefaultOptions()
	o.Managers, o.TokenFile, o.StateDir, o.Log = []string{balancer}, "none", t.TempDir(), testkit.Log(t)
	o.SpoolBytes = -1
	o.ReadFile = func(string) ([]byte, error) { return []byte(`{"version": 3}`), nil }
	a, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	g.agent = a
	ln := &pipes{conns: make(chan net.Conn), done: make(chan struct{}), idle: time.Hour}
	srv := &http.Server{Handler: g}
	go srv.Serve(ln)
	id := &identity{savedIdentity: savedIdentity{NodeID: "n-1"}, cert: tls.Certificate{Leaf: &x509.Certificate{NotAfter: time.Now().AddDate(9, 0, 0)}}}
	a.identity.Store(id)
	a.managers.use(&http.Transport{DialTLSContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		switch f, _, _ := g.state(addr); f {
		case killed:
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		case firewalled:
			_ = sleep.For(t.Context(), dialer.Timeout)
			return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
		}
		return ln.dial(ctx, network, addr)
	}})
	a.acceptPlan(g.plan)
	var wg sync.WaitGroup
	wg.Go(func() { a.poll(t.Context(), id) })
	wg.Go(func() { a.reporter.run(t.Context()) })
	wg.Go(func() { a.relay.Run(t.Context()) })
	wg.Go(func() {
		for sleep.For(t.Context(), 10*time.Second) == nil {
			a.relay.Put("/v1/metrics", "application/x-protobuf", []byte("x"))
		}
	})
	t.Cleanup(func() {
		wg.Wait()
		synctest.Wait()
		srv.Close()
		a.state.Close()
	})
	return g
}

func (g *simGroup) state(addr string) (fault, api.Plan, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.plan
	if g.faults[addr] == lagging {
		p.Serial, p.Drain = 9, true
	}
	return g.faults[addr], p, g.changed
}

func (g *simGroup) locked(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

func (g *simGroup) change(f func()) {
	g.locked(func() {
		f()
		close(g.changed)
		g.changed = make(chan struct{})
	})
}

func (g *simGroup) set(addr string, f fault) { g.change(func() { g.faults[addr] = f }) }

func (g *simGroup) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	wait, _ := strconv.Atoi(strings.TrimPrefix(r.Header.Get("Prefer"), "wait="))
	if wait > 0 {
		g.locked(func() { g.held[r.Host]++ })
		defer g.locked(func() { g.held[r.Host]-- })
	}
	for began := time.Now(); r.Context().Err() == nil; {
		f, plan, changed := g.state(r.Host)
		if f == killed {
			panic(http.ErrAbortHandler)
		}
		if f == noQuorum {
			w.Header().Set(api.HeaderBehind, "1")
			wait = min(wait, 5)
		}
		left := time.Duration(wait)*time.Second - time.Since(began)
		if f == paused {
			left = time.Hour
		} else if left <= 0 || r.Header.Get("If-None-Match") != plan.ETag() {
			g.answer(w, r, f, plan)
			return
		}
		select {
		case <-changed:
		case <-time.After(left):
		case <-r.Context().Done():
		}
	}
}

func (g *simGroup) answer(w http.ResponseWriter, r *http.Request, f fault, plan api.Plan) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case r.Method == http.MethodPost && f == diskFull:
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.Method == http.MethodPost:
		g.exported = r.Host
	case r.Method == http.MethodPut:
		_, number, _ := strings.Cut(r.Header.Get(api.HeaderReport), ".")
		n, _ := strconv.Atoi(number)
		if n <= g.reports {
			g.t.Errorf("report %q follows report %d", number, g.reports)
		}
		g.reported, g.reports = r.Host, n
	case f == shedding:
		w.Header().Set("Retry-After", "20")
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.Header.Get(api.HeaderEpoch) != "7":
		g.t.Errorf("a poll carries epoch %q; want 7", r.Header.Get(api.HeaderEpoch))
	case r.Header.Get("If-None-Match") == plan.ETag():
		w.WriteHeader(http.StatusNotModified)
	default:
		w.Header().Set("ETag", plan.ETag())
		json.NewEncoder(w).Encode(plan)
	}
}

// wantAt checks that, after d, the node polls, reports and exports at addr.
func (g *simGroup) wantAt(addr string, d time.Duration) {
	g.t.Helper()
	testkit.Step(d)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held[addr] != 1 || g.reported != addr || g.exported != addr {
		g.t.Fatalf("after %v: polls %v, last report at %q, last export at %q; want all at %s", d, g.held, g.reported, g.exported, addr)
	}
}

func TestNodeMovesAndReturns(t *testing.T) {
	for _, f := range []fault{killed, paused, noQuorum, diskFull, lagging} {
		t.Run(string(f), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startSimGroup(t, threeManagers, map[string]fault{})
				g.wantAt(g.choice[0], 41*time.Second)
				g.set(g.choice[0], f)
				g.wantAt(g.choice[1], 20*time.Second)
				g.set(g.choice[0], healthy)
				g.wantAt(g.choice[1], time.Minute)
				g.wantAt(g.choice[0], 5*time.Minute)
				if g.agent.plan.Load().Drain || g.agent.metric("binnacle_agent_plans_refused_total").Get() > 0 {
					t.Error("the plan of a lagging manager was followed, or raised an alert")
				}
			})
		})
	}
}

func TestNodeStaysWithoutQuorumUntilAManagerIsBetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startSimGroup(t, threeManagers, map[string]fault{
			threeManagers[0]: killed, threeManagers[1]: noQuorum, threeManagers[2]: firewalled, balancer: killed})
		for range 20 {
			g.wantAt(threeManagers[1], 23*time.Second)
		}
		g.set(threeManagers[0], healthy)
		g.wantAt(threeManagers[0], 30*time.Second)
	})
}

func TestNodeThatReachesOnlyTheBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startSimGroup(t, threeManagers, map[string]fault{
			threeManagers[0]: firewalled, threeManagers[1]: firewalled, threeManagers[2]: firewalled})
		g.wantAt(balancer, 11*time.Second)
		for range 600 { // the searches for a better manager never interrupt the poll
			g.wantAt(balancer, time.Second)
		}
		g.set(balancer, killed)
		testkit.Step(time.Second)
		g.set(balancer, healthy)
		g.wantAt(balancer, 20*time.Second)
	})
}

// Reports, exports and polls back off each on their own, so any may find the manager first.
func TestPollFollowsTheFirstSuccessAfterAnOutage(t *testing.T) {
	for outage := time.Second; outage < 2*time.Minute; outage += 7 * time.Second {
		synctest.Test(t, func(t *testing.T) {
			g := startSimGroup(t, nil, map[string]fault{})
			g.wantAt(balancer, 11*time.Second)
			g.set(balancer, killed)
			g.agent.reporter.resend()
			testkit.Step(outage)
			g.change(func() { g.faults[balancer], g.reported, g.exported, g.plan.Serial = healthy, "", "", 11 })
			for heard := false; !heard; testkit.Step(100 * time.Millisecond) {
				g.locked(func() { heard = g.reported != "" || g.exported != "" })
			}
			testkit.Step(pollSpacing)
			if got := g.agent.plan.Load().Serial; got != 11 {
				t.Errorf("outage of %v: plan %d a second after the manager heard from the node; want 11", outage, got)
			}
		})
	}
}

func TestExportsDoNotShortenRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startSimGroup(t, nil, map[string]fault{balancer: shedding})
		testkit.Step(190 * time.Second)
		if n := g.agent.metric(`binnacle_agent_polls_total{result="failed"}`).Get(); n != 10 {
			t.Errorf("%d polls in 190 s; want 10, one in 20 s", n)
		}
	})
}

func TestNodeFollowsAGrowingAndShrinkingGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startSimGroup(t, nil, map[string]fault{})
		g.wantAt(balancer, 11*time.Second)
		g.change(func() { g.plan.Serial, g.plan.Managers = 11, threeManagers })
		g.wantAt(g.choice[0], 41*time.Second)
		g.change(func() { g.plan.Serial, g.plan.Managers = 12, g.choice[1:] })
		g.wantAt(g.choice[1], 41*time.Second)
		if n := g.agent.metric(`binnacle_agent_polls_total{result="failed"}`).Get(); n > 0 {
			t.Errorf("%d polls failed; want none", n)
		}
	})
}
