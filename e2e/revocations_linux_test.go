//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func onSmallDisk(t *testing.T) *cluster {
	c := prepareManager(t)
	if err := errors.Join(os.Mkdir(c.dataDir(), 0o700), syscall.Mount("tmpfs", c.dataDir(), "tmpfs", 0, "size=256m,mode=700")); err != nil {
		t.Skipf("mounting a small disk needs root: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(c.dataDir(), syscall.MNT_DETACH) })
	return c
}

// fillDisk returns a file that takes all free space of the manager's disk.
func (c *cluster) fillDisk() *os.File {
	filler := must(os.CreateTemp(c.dataDir(), "filler"))
	c.t.Cleanup(func() { filler.Close() })
	for _, err := filler.Write(make([]byte, 1<<20)); err == nil; {
		_, err = filler.Write(make([]byte, 1<<20))
	}
	return filler
}

func TestManagerStartsOnAFullDisk(t *testing.T) {
	testkit.Parallel(t)
	c := onSmallDisk(t)
	c.runManager()
	c.addNode("gw-1", guardedConfig(t))
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive})
	c.fillDisk()
	c.awaitTrouble("/disk", true)
	c.manager.stop(t)
	c.runManager()
	c.awaitCLI(0, "1 of 1", "revocation", "add", "jti", "stolen", "--expires-in=1h")
	c.awaitTrouble("/disk", true)
}

// Both managers of the group have a full disk, so neither leads.
func TestFullDisksTakeRevocations(t *testing.T) {
	testkit.Parallel(t)
	a := onSmallDisk(t)
	a.args = append(a.args, "--name", "a")
	a.runManager()
	g := newManagerGroup(a)
	b := g.add("b", onSmallDisk(t), "--join", a.nodeAPI, "--invitation-file", textFile(t, a.must("managers", "invite")))
	n := a.addNode("gw-1", guardedConfig(t))
	a.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive})
	key, _, _ := a.cli("apikey", "create", "leaked")
	token := must(a.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Name: "leaked", Role: "viewer"}))

	fillers := []*os.File{a.fillDisk(), b.fillDisk()}
	testkit.WaitFor(t, "the lead to run out", func() bool {
		group, err := a.client.Managers(t.Context())
		return err == nil && !group.Writable
	})
	a.awaitCLI(0, "1 of 1", "revocation", "add", "jti", "stolen", "--expires-in=1h")
	a.awaitCLI(0, "1 of 1", "apikey", "revoke", "leaked")
	a.must("token", "revoke", token.ID)
	if got := fmt.Sprint(statusAt(n, "/account", bearerWithID("stolen")), statusAt(n, "/orders?k="+strings.TrimSpace(key), "")); got != "401 401" {
		t.Errorf("the revoked token and key get %s; want 401 401", got)
	}
	a.must("nodes", "revoke", "gw-1")
	if _, err := a.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Name: "usual", Role: "viewer"}); err == nil {
		t.Error("a usual change has used the reserve")
	}

	for i, c := range []*cluster{a, b} {
		c.manager.kill(t)
		if err := fillers[i].Truncate(0); err != nil {
			t.Fatal(err)
		}
	}
	a.runManager()
	a.awaitCLI(0, "stolen", "revocation", "list")
	if _, err := must(api.NewClient(a.base, token.Secret, http.DefaultClient)).Managers(t.Context()); err == nil {
		t.Error("the revoked token works after a restart")
	}
	audit := a.must("audit", "-o", "json")
	for _, action := range []string{"{group}/revocations", "api-keys/revoke", "DELETE /v1/tokens/{id}", "{id}/revoke"} {
		if !strings.Contains(audit, action) {
			t.Errorf("the audit log lacks %s", action)
		}
	}
}

func TestAFullDiskLeavesTheOperatorAbleToAct(t *testing.T) {
	testkit.Parallel(t)
	c := onSmallDisk(t)
	c.runManager()
	must(c.client.AddReceiver(t.Context(), api.ReceiverSettings{Name: "leaked", Format: "slack", URL: c.base + "/no-such-hook"}))
	c.fillDisk()
	c.awaitTrouble("/disk", true)
	c.must("silence", "add", "alertname=BinnacleNeedsAttention", "--for", "1h", "--reason", "the disk is known")
	c.must("receivers", "remove", "leaked")
	// The store of counts checks the disk on its own. Until it has stopped, a backup still gets the traffic.
	testkit.WaitFor(t, "a backup to say why it lacks the traffic", func() bool {
		_, warnings, code := c.cli("backup", filepath.Join(t.TempDir(), "nightly"))
		if code != 0 {
			t.Fatalf("a backup: got exit code %d and %q; want 0", code, warnings)
		}
		return strings.Contains(warnings, "too full")
	})

	// Another program takes all that the killed manager has freed.
	c.manager.kill(t)
	c.fillDisk()
	c.runManager()
	c.awaitCLI(0, "the disk is known", "silence")
	if got := c.must("receivers"); strings.Contains(got, "leaked") {
		t.Errorf("got %s; want no receiver", got)
	}
}
