//go:build drill

package e2e

import (
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func revocationOf(jti string) api.NewRevocations {
	return api.NewRevocations{Claim: "jti", Values: []string{jti}, ExpiresIn: 3600}
}

// timeToRefuse revokes a token, and returns how long it took until each node has refused it.
func (s *service) timeToRefuse(jti string) time.Duration {
	s.t.Helper()
	token, began := bearerWithID(jti), time.Now()
	must(s.client.RevokeJWTs(s.t.Context(), binnacle.DefaultGroup, revocationOf(jti), 0))
	var wg sync.WaitGroup
	for _, n := range s.nodes {
		wg.Go(func() {
			for statusAt(n, "/account", token) != http.StatusUnauthorized && time.Since(began) < testkit.Timeout {
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	wg.Wait()
	return time.Since(began)
}

// logTimes logs how long revocations took, and fails if one took more than two seconds.
func logTimes(t *testing.T, what string, times []time.Duration) {
	t.Helper()
	slices.Sort(times)
	median, longest := times[len(times)/2], times[len(times)-1]
	t.Logf("%s: median %v, longest %v of %d", what, median.Round(time.Millisecond), longest.Round(time.Millisecond), len(times))
	if longest > 2*time.Second {
		t.Errorf("%s: want at most 2s", what)
	}
}

func TestDrillServiceRevocation(t *testing.T) {
	s := startService(t, guardedConfig(t, object{"key": "leaked", "@name": "acme"}))
	var single, inARow []time.Duration
	for i := range 10 {
		time.Sleep(time.Second) // so that every node is waiting in its poll
		single = append(single, s.timeToRefuse(fmt.Sprint("single-", i)))
	}
	for i := range 10 {
		inARow = append(inARow, s.timeToRefuse(fmt.Sprint("row-", i)))
	}
	logTimes(t, "until 3 nodes refuse a token", single)
	logTimes(t, "the same, right after another revocation", inARow)

	issued := strings.TrimSpace(s.must("apikey", "create", "globex"))
	s.must("revocation", "add", "jti", "stolen", "--expires-in", "1h")
	s.must("apikey", "revoke", "acme")
	scene := func(name string, play func()) {
		flows := []func() statusCounts{
			s.flow(10, http.MethodGet, "/account", "Authorization", bearerWithID("stolen")), s.flow(10, http.MethodGet, "/orders?k=leaked"),
			s.flow(10, http.MethodGet, "/account", "Authorization", bearerWithID("honest")), s.flow(10, http.MethodGet, "/orders?k="+issued),
		}
		play()
		time.Sleep(2 * time.Second)
		token, key, honest, valid := flows[0](), flows[1](), flows[2](), flows[3]()
		t.Logf("%s: revoked token %v, revoked key %v, honest token %v, issued key %v", name, token, key, honest, valid)
		if token[401]+key[401]+honest[200]+valid[200] != token.total()+key.total()+honest.total()+valid.total() {
			t.Errorf("%s: want only 401 for what is revoked, and only 200 for the rest", name)
		}
	}
	scene("a rollout that removes the key and replaces the workers", func() {
		conf := guardedConfig(t)
		conf["read_timeout"] = "20s"
		s.rollOut(conf, "--rollout", "all")
		logTimes(t, "a revocation after it", []time.Duration{s.timeToRefuse("after-rollout")})
	})
	scene("a rollback to the revision with the key", func() { s.must("rollback") })
	scene("a new node", func() {
		s.grow()
		logTimes(t, "a revocation on 4 nodes", []time.Duration{s.timeToRefuse("after-growth")})
	})
	scene("a manager outage, with a new worker", func() {
		s.manager.kill(t)
		must(0, s.nodes[0].cmd.Process.Signal(syscall.SIGHUP))
		time.Sleep(5 * time.Second)
	})
	s.nodes[0].stop(t)
	s.runNode(s.nodes[0])
	refusesFromTheStart(t, s.nodes[0], "stolen")
	t.Log("a node that restarts during the outage refuses the token from its first request")

	s.nodes[3].kill(t)
	s.runManager()
	s.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive, "gw-2": api.Alive, "gw-3": api.Alive})
	testkit.WaitFor(t, "the reports of three nodes", func() bool { return strings.Contains(s.must("revocation", "list"), "3 of 4") })
	stdout, _, code := s.cli("revocation", "add", "jti", "late", "--expires-in", "1h")
	t.Logf("with one node dead, exit code %d: %s", code, strings.Join(strings.Fields(stdout), " "))
	if code != 1 || !strings.Contains(stdout, "revoked on 3 of 4 nodes") || !strings.Contains(stdout, "gw-4") {
		t.Error("want exit code 1, and the missing node by name")
	}
	s.runNode(s.nodes[3])
	refusesFromTheStart(t, s.nodes[3], "late")
}

// mebibytesIn returns the size of the files below path.
func mebibytesIn(path string) (total float64) {
	_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			total += float64(must(d.Info()).Size()) / (1 << 20)
		}
		return nil
	})
	return total
}

func TestDrillServiceFullRevocationList(t *testing.T) {
	s := startService(t, guardedConfig(t))
	memory := func(when string) {
		status := must(statusOf(s.nodes[0]))
		t.Logf("resident memory %s: manager %d MiB, agent %d MiB, worker %d MiB", when,
			usageOf(t, s.manager.cmd.Process.Pid).rss, usageOf(t, s.nodes[0].cmd.Process.Pid).rss, usageOf(t, status.Worker.PID).rss)
	}
	memory("before")
	id := func(i int) string { return fmt.Sprintf("%08x-0000-4000-8000-%012x", uint32(i)*2654435761, i) }
	var ids strings.Builder
	for i := range credentials.Limit - 1 {
		fmt.Fprintln(&ids, id(i))
	}
	began := time.Now()
	said := s.must("revocation", "add", "jti", "--from-file", textFile(t, ids.String()), "--expires-in", "1h")
	t.Logf("99,999 UUIDs in %v: %s", time.Since(began).Round(time.Millisecond), said)
	logTimes(t, "the 100,000th", []time.Duration{s.timeToRefuse("last")})
	s.refuses("has 100000 revocations, and 1 more would exceed the limit", "revocation", "add", "jti", "more", "--expires-in", "1h")
	memory("with the full list")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	s.must("backup", snapshot)
	t.Logf("control state: database %.1f MiB, snapshot %.1f MiB; a node's file %.1f MiB", mebibytesIn(filepath.Join(s.dir, "manager", "state", "etcd", "member", "snap")),
		mebibytesIn(snapshot), mebibytesIn(filepath.Join(s.dir, "gw-1", "state", "credentials.log")))

	began = time.Now()
	fresh := s.addNode("gw-4", s.conf)
	refusesFromTheStart(t, fresh, id(credentials.Limit-2))
	t.Logf("a new node has fetched the list and serves after %v", time.Since(began).Round(time.Millisecond))
	s.manager.stop(t)
	fresh.stop(t)
	began = time.Now()
	s.runNode(fresh)
	refusesFromTheStart(t, fresh, id(0))
	t.Logf("it restarts without a manager in %v", time.Since(began).Round(time.Millisecond))
	began = time.Now()
	s.runManager()
	t.Logf("the manager restarts in %v, with %v of CPU time", time.Since(began).Round(time.Millisecond), usageOf(t, s.manager.cmd.Process.Pid).cpu)
}

func TestDrillServiceRevocationOnAThousandNodes(t *testing.T) {
	needDrill(t)
	const nodes = 1000
	c := startManager(t, "--gossip-addr", "off")
	newPollFleet(t, c, nodes)
	var times []time.Duration
	before := usageOf(t, c.manager.cmd.Process.Pid).cpu
	for i := range 10 {
		testkit.WaitFor(t, "all polls to wait", func() bool { return must(waiting(c)) == nodes })
		began := time.Now()
		change := must(c.client.RevokeJWTs(t.Context(), binnacle.DefaultGroup, revocationOf(fmt.Sprint(i)), 10*time.Second))
		times = append(times, time.Since(began))
		if change.Coverage.Confirmed != nodes {
			t.Fatalf("revoked on %v", change.Coverage)
		}
	}
	logTimes(t, "until 1,000 simulated nodes have confirmed a revocation", times)
	t.Logf("CPU time of the manager for each: %v", (usageOf(t, c.manager.cmd.Process.Pid).cpu-before)/time.Duration(len(times)))
}
