//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// awaitCLI repeats a command until it exits with code and prints these words.
func (c *cluster) awaitCLI(code int, words string, args ...string) {
	c.t.Helper()
	testkit.WaitFor(c.t, words, func() error {
		if stdout, stderr, got := c.cli(args...); got != code || !strings.Contains(stdout, words) {
			return fmt.Errorf("binnacle %v: exit code %d: %s%s", args, got, stdout, stderr)
		}
		return nil
	})
}

// awaitTrouble waits until a trouble whose key contains part needs attention, or until none does.
func (c *cluster) awaitTrouble(part string, want bool) {
	c.t.Helper()
	testkit.WaitFor(c.t, fmt.Sprint("the trouble ", part, " to be ", want), func() bool {
		var cluster api.Cluster
		return c.get("/v1/cluster", c.token("admin.token"), &cluster) == nil && cluster.Health != nil &&
			want == slices.ContainsFunc(cluster.Health.Attention, func(t api.Trouble) bool { return strings.Contains(t.Key, part) })
	})
}

// restoreAlone starts the manager with nothing but its keys and a snapshot.
func (c *cluster) restoreAlone(snapshot string) {
	c.t.Helper()
	c.manager.kill(c.t)
	for _, lost := range []string{"state", "revocations"} {
		if err := os.RemoveAll(filepath.Join(c.dataDir(), lost)); err != nil {
			c.t.Fatal(err)
		}
	}
	<-start(c.t, "restore", "binnacle-manager", "restore", "--data-dir", c.dataDir(), "--from", snapshot).done
	c.runManager()
}

func TestNodeThatARestoreHasLostIsMissed(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	conf := guardedConfig(t)
	early := c.addNode("early", conf)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"early": api.Alive})
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	c.must("backup", snapshot)
	newToken := func() {
		if err := os.WriteFile(filepath.Join(c.dir, "tokens", "join.token"), []byte(must(c.client.CreateToken(t.Context(), api.NewToken{Kind: "join"})).Secret), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	newToken()
	c.addNode("late", conf)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"early": api.Alive, "late": api.Alive})
	early.stop(t)

	c.restoreAlone(snapshot)
	c.awaitTrouble("revocations/default", true)
	c.runNode(early)
	c.awaitTrouble("revocations/default", false)
	c.awaitCLI(1, "not on late", "revocation", "add", "jti", "stolen", "--expires-in=1h")
	c.awaitTrouble("unknown/", true)
	// The node does not know this manager, and never calls it.
	b := newManagerGroup(c).add("b", prepareManager(t), "--join", c.nodeAPI, "--invitation-file", textFile(t, c.must("managers", "invite")))
	b.awaitTrouble("unknown/", true)
	newToken()
	c.awaitCLI(0, "revoked on 2 of 2", "revocation", "list")
	c.awaitTrouble("unknown/", false)
	b.awaitTrouble("unknown/", false)
}

func TestNodesReturnRevocationsAfterARestore(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	conf := guardedConfig(t)
	current, stale := c.addNode("current", conf), c.addNode("stale", conf)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"current": api.Alive, "stale": api.Alive})
	key, _, _ := c.cli("apikey", "create", "leaked")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	c.must("backup", snapshot)
	c.awaitCLI(0, "2 of 2", "apikey", "revoke", "leaked")
	c.awaitCLI(0, "2 of 2", "revocation", "add", "jti", "stolen", "lifted", "--expires-in=1h")

	// The proofs that the nodes have by now are those of a key that ends.
	c.must("cluster-key", "rotate")
	c.awaitCLI(0, "", "cluster-key", "end-old")
	c.awaitCLI(0, "2 of 2", "revocation", "add", "jti", "later", "--expires-in=1h")
	stale.stop(t)
	c.awaitCLI(0, "1 of 1", "revocation", "lift", "jti", "lifted")

	c.restoreAlone(snapshot)
	c.awaitCLI(0, events.RevocationsRecovered, "events")
	c.runNode(stale)
	fresh := c.addNode("fresh", conf)
	c.awaitCLI(0, "revoked on 3 of 3", "revocation", "list")
	for _, n := range []*node{fresh, current, stale} {
		refusesFromTheStart(t, n, "stolen")
		if got := fmt.Sprint(statusAt(n, "/orders?k="+strings.TrimSpace(key), ""), statusAt(n, "/account", bearerWithID("lifted"))); got != "401 200" {
			t.Errorf("%s: the revoked key and the lifted token get %s; want 401 200", n.name, got)
		}
	}
	if review, err := c.client.RevocationReview(t.Context(), "default"); err != nil || len(review.Items)+len(review.OldNodes) > 0 {
		t.Errorf("the review has %+v, %v; want nothing", review, err)
	}
}

func TestNodeThatCannotSaveARevocationIsNotCounted(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	n := c.addNode("gw-1", guardedConfig(t))
	c.awaitCLI(0, "1 of 1", "revocation", "add", "jti", "first", "--expires-in=1h")
	journal := filepath.Join(c.dir, n.name, "state", "credentials.log")
	if os.Remove(journal) != nil || os.Mkdir(journal, 0o700) != nil { // no write succeeds, as on a full disk
		t.Fatal("cannot replace", journal)
	}
	c.awaitCLI(1, "not on gw-1", "revocation", "add", "jti", "stolen", "--expires-in=1h")
	c.awaitTrouble(api.CondRevocationsUnsaved, true)
	testkit.WaitFor(t, "the node to enforce it all the same", func() bool { return statusAt(n, "/account", bearerWithID("stolen")) == http.StatusUnauthorized })

	if err := os.Remove(journal); err != nil {
		t.Fatal(err)
	}
	c.awaitCLI(0, "revoked on 1 of 1", "revocation", "list")
	c.awaitTrouble(api.CondRevocationsUnsaved, false)
	c.manager.kill(t)
	n.stop(t)
	c.runNode(n)
	refusesFromTheStart(t, n, "stolen")
}
