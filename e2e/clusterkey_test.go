//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// strictTraffic sends requests without retries to the nodes until the test ends, and then prints
// how many failed.
func strictTraffic(t *testing.T, nodes ...*node) {
	for _, n := range nodes {
		load := startStrictLoad(n.addr, 10, 20)
		t.Cleanup(func() {
			load.stop()
			calls := load.take()
			failed, first := failures(calls)
			t.Logf("%s: %d of %d requests failed", n.name, failed, len(calls))
			if failed > 0 {
				t.Error(first)
			}
		})
	}
}

// awaitNotMoved waits until exactly these lack the newest key, each written as "name reason".
func (c *cluster) awaitNotMoved(want ...string) (k api.ClusterKey) {
	c.t.Helper()
	testkit.WaitFor(c.t, fmt.Sprint("not moved: ", want), func() (err error) {
		k, err = c.client.ClusterKey(c.t.Context())
		var got []string
		for _, n := range append(k.Managers.NotMoved, k.Nodes.NotMoved...) {
			got = append(got, n.Name+" "+n.Reason)
		}
		if err == nil && fmt.Sprint(got) != fmt.Sprint(want) {
			err = fmt.Errorf("got %v", got)
		}
		return err
	})
	return k
}

// rollOut pushes a new revision, and waits until the nodes that run have it.
func (c *cluster) rollOut(backend, name string) {
	c.t.Helper()
	conf := strictConfig(backend)
	conf["name"] = name
	var number binnacle.Revision
	if _, err := fmt.Sscanf(c.must("config", "push", jsonFile(c.t, conf)), "revision %d", &number); err != nil {
		c.t.Fatal(err)
	}
	c.rollOutRevision(number)
}

func (c *cluster) rollOutRevision(n binnacle.Revision) {
	c.t.Helper()
	must(c.client.StartRollout(c.t.Context(), binnacle.DefaultGroup, api.NewRollout{Revision: n, Strategy: "all"}))
	testkit.WaitFor(c.t, fmt.Sprint("revision ", n), func() bool {
		return !slices.ContainsFunc(mustNodes(c.t, c), func(node api.Node) bool {
			return node.State != api.Left && (node.Ledger == nil || node.Ledger.Applied == nil || node.Ledger.Applied.Number != n)
		})
	})
}

func TestKeyRotation(t *testing.T) {
	testkit.Parallel(t)
	c, backend := startManager(t), startBackends(t).healthy.URL
	tokenFile := textFile(t, c.token("join.token")) // a copy, which keeps naming the old key
	add := func(name string) *node {
		return c.addNodeWith(name, strictConfig(backend), func(block map[string]any) { block["token_file"] = tokenFile })
	}
	steady, away, late := add("steady"), add("away"), add("late")
	alive := map[string]api.NodeState{"steady": api.Alive, "away": api.Alive, "late": api.Alive}
	identities := func() (s string) {
		for _, n := range c.waitStates(testkit.Timeout, alive) {
			s += fmt.Sprintln(n.Name, n.ID)
		}
		return s + string(must(c.client.Cluster(t.Context())).ID) + fmt.Sprint(must(c.client.License(t.Context())).ID)
	}
	before := identities()
	c.rollOut(backend, "first")
	strictTraffic(t, steady)
	restart := func() { c.manager.kill(t); c.runManager() }

	early := t.TempDir()
	c.must("backup", filepath.Join(early, "snapshot"))
	mustRun(t, "cp", "-a", filepath.Join(c.dataDir(), "ca"), early)

	t.Log("rotate while two nodes are away")
	away.stop(t)
	late.stop(t)
	c.refuses("no rotation is open", "cluster-key", "end-old")
	t.Log("\n" + c.must("cluster-key", "rotate"))
	c.awaitNotMoved("away away", "late away")
	c.refuses("already open", "cluster-key", "rotate")
	c.refuses("node away (away), node late (away)", "cluster-key", "end-old")
	if _, _, code := c.cli("cluster-key", "--wait", "1ms"); code != 1 {
		t.Errorf("cluster-key --wait: exit code %d; want 1", code)
	}
	if out := c.must("status"); !strings.Contains(out, "is being rotated, with 2 nodes still to move") {
		t.Errorf("the summary does not mention the rotation:\n%s", out)
	}
	restart()
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"steady": api.Alive})
	c.rollOut(backend, "during the rotation")

	t.Log("one returns, moves, and is away again at the end")
	c.runNode(away)
	c.awaitNotMoved("late away")
	away.stop(t)
	var k api.ClusterKey
	if err := json.Unmarshal([]byte(c.must("cluster-key", "end-old", "--force", "-o", "json")), &k); err != nil || k.Old != "" {
		t.Fatalf("end-old: %+v, %v", k, err)
	}
	restart()
	c.awaitNotMoved("late left_behind")
	start(t, "restore with the ended key", "binnacle-manager", "restore", "--data-dir", early, "--from", filepath.Join(early, "snapshot"), "--join", c.nodeAPI).
		endsWith(t, "running with another cluster key")
	c.runNode(away)

	t.Log("the other was left behind: it serves, and enrolls with a new token")
	c.runNode(late)
	late.logs(t, "has probably missed a rotation")
	testkit.WaitFor(t, "late serves", func() error { return once(c.caller(), "http://"+late.addr+"/x") })
	strictTraffic(t, late)
	if err := os.WriteFile(tokenFile, []byte(c.token("join.token")), 0o600); err != nil {
		t.Fatal(err)
	}
	c.awaitNotMoved()
	if after := identities(); after != before {
		t.Errorf("nodes, cluster and license were\n%s\nand are\n%s", before, after)
	}
	c.rollOutRevision(1) // which the old key has signed
	c.rollOut(backend, "after the rotation")

	t.Log("rotate again, and restore the backup of that key")
	c.must("cluster-key", "rotate")
	c.awaitNotMoved()
	c.must("cluster-key", "end-old")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	c.must("backup", snapshot)
	for words, out := range map[string]string{"cluster.key_ended": c.must("events", "--limit", "200"), "/v1/cluster-key/end-old": c.must("audit")} {
		if !strings.Contains(out, words) {
			t.Errorf("%q is missing in:\n%s", words, out)
		}
	}
	c.manager.stop(t)
	if err := os.RemoveAll(filepath.Join(c.dataDir(), "state")); err != nil {
		t.Fatal(err)
	}
	mustRun(t, filepath.Join(bin, "binnacle-manager"), "restore", "--data-dir", c.dataDir(), "--from", snapshot)
	c.runManager()
	c.rollOut(backend, "after the restore")
}

// A node that sleeps through a rotation still has connections of the old key.
func TestKeyRotationWithJoinSecret(t *testing.T) {
	testkit.Parallel(t)
	c, backend := prepareManager(t), startBackends(t).healthy.URL
	dir := filepath.Join(c.dir, "tokens")
	mountSecret(t, dir, map[string]string{"admin.token": newSecret(), "join.default": newSecret()})
	c.args = append(c.args, "--credentials-dir", dir)
	c.runManager()
	n := c.addNodeWith("gw", strictConfig(backend), func(block map[string]any) { block["token_file"] = filepath.Join(dir, "join.default") })
	id := c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw": api.Alive})[0].ID
	strictTraffic(t, n)

	if err := n.cmd.Process.Signal(syscall.SIGSTOP); err != nil { // only the agent
		t.Fatal(err)
	}
	defer n.cmd.Process.Signal(syscall.SIGCONT)
	must(c.client.RotateClusterKey(t.Context(), api.KeyChange{}))
	c.must("cluster-key", "end-old", "--force")
	c.awaitNotMoved("gw left_behind")
	if err := n.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	c.awaitNotMoved()
	c.rollOut(backend, "after the rotation")
	if nodes := mustNodes(t, c); len(nodes) != 1 || nodes[0].ID != id {
		t.Errorf("got %+v; want only %s", nodes, id)
	}
}

func TestKeyRotationInGroup(t *testing.T) {
	testkit.Parallel(t)
	a, backend := startManager(t, "--name", "a"), startBackends(t).healthy.URL
	g := newManagerGroup(a)
	b, c := g.invite("b", a), g.invite("c", a)
	g.await("any one may fail", "a", "b", "c")
	a.addNode("gw-1", strictConfig(backend))
	a.addNode("gw-2", strictConfig(backend))
	a.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive, "gw-2": api.Alive})
	a.rollOut(backend, "first")
	strictTraffic(t, a.nodes...)

	t.Log("rotate while a member is down")
	c.manager.stop(t)
	g.await("one more failure", "a", "b")
	t.Log("\n" + b.must("cluster-key", "rotate"))
	b.awaitNotMoved("c away")
	b.refuses("manager c (away)", "cluster-key", "end-old")

	t.Log("the member returns, and the leader dies")
	c.runManager()
	testkit.WaitFor(t, "the manager that was down to learn of the rotation", func() bool { return c.awaitNotMoved().Old != "" })
	leader := g.await("any one may fail", "a", "b", "c")
	g.by[leader].manager.kill(t)
	next := g.await("one more failure", g.except(leader)...)
	follower := g.by[g.except(leader, next)[0]]
	follower.must("cluster-key", "end-old")
	g.by[leader].runManager()
	g.await("any one may fail", "a", "b", "c")
	testkit.WaitFor(t, "the manager that was down to end the old key", func() bool { return g.by[leader].awaitNotMoved().Old == "" })
	follower.rollOut(backend, "after the rotation")

	t.Log("a member is left behind by a second rotation, and joins again")
	c.manager.stop(t)
	g.await("one more failure", "a", "b")
	a.must("cluster-key", "rotate")
	a.awaitNotMoved("c away")
	a.must("cluster-key", "end-old", "--force")
	lost := start(t, "left behind", "binnacle-manager", c.args...)
	lost.logs(t, "missed a rotation")
	lost.kill(t)
	a.awaitNotMoved("c left_behind")
	if err := os.RemoveAll(c.dataDir()); err != nil {
		t.Fatal(err)
	}
	c.args = append(c.args, "--invitation-file", textFile(t, a.must("managers", "invite")))
	c.runManager()
	g.await("any one may fail", "a", "b", "c")
	c.awaitNotMoved()
	c.rollOut(backend, "after the second rotation")
}
