//go:build e2e

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestStartupProbe runs the command by which the chart keeps traffic from a new pod.
func TestStartupProbe(t *testing.T) {
	testkit.Parallel(t)
	c, b := startManager(t), startBackends(t)
	c.env = []string{"TEST_NAME=shop"}
	revision, file := b.config(), filepath.Join(c.dir, "revision.json")
	revision["name"] = "${env:TEST_NAME}" // only nodes that allow it can apply this
	writeJSON(t, file, revision)
	if out, errs, code := c.cli("config", "push", "--rollout=all", file); code != 0 {
		t.Fatalf("push: exit code %d\n%s%s", code, out, errs)
	}
	f := func(name, key string, value any, want string) {
		t.Helper()
		c.addNodeWith(name, b.config(), func(block map[string]any) { block[key] = value })
		testkit.WaitFor(t, name+" says "+want, func() error {
			out, err := exec.Command(filepath.Join(bin, "binnacle-gateway"), "health", "--state-dir", filepath.Join(c.dir, name, "state")).CombinedOutput()
			if !strings.Contains(string(out), want) || (err == nil) != (want == "ready") {
				return fmt.Errorf("got %v: %s", err, out)
			}
			return nil
		})
	}
	f("no-token", "token_file", "missing", "has not joined")
	f("refusing", "allow", nil, "has not applied revision 1")
	f("applying", "allow", map[string]any{"env": []string{"TEST_NAME"}}, "ready")
	f("no-revision", "token_file", textFile(t, c.must("token", "create", "--group", "other")), "ready")
}
