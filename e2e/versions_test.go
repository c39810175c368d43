package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testkit"
)

// releasedCommit is the last release.
const releasedCommit = "b3688dc"

// buildReleased builds the released manager and gateway from git history and
// returns their folder. It uses today's versions of their libraries, which are
// compiled already; BINNACLE_LOAD=full uses the released ones and takes minutes.
func buildReleased(t *testing.T) string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", releasedCommit+"^{commit}").Run() != nil {
		t.Skipf("the git history lacks the released commit %s: git fetch --unshallow", releasedCommit)
	}
	source, out := t.TempDir(), must(filepath.Abs("../bin/"+releasedCommit))
	mustRun(t, "sh", "-c", `git -C .. archive "$0" | tar -x -C "$1"`, releasedCommit, source)
	if !testkit.FullLoad() {
		mustRun(t, "sh", "-c", `cp ../go.mod "$0" && cat ../go.sum >>"$0/go.sum"`, source)
	}
	mustRun(t, "env", "CGO_ENABLED=0", "go", "-C", source, "build", "-mod=mod", "-ldflags=-s", "-o", out+"/", "./cmd/binnacle-manager", "./cmd/binnacle-gateway")
	return out
}

// mustRun runs a command to its end and returns what it printed.
func mustRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// TestMixedVersions takes the manager from the last release to this version and
// back, on one data folder. Under each, nodes of both versions poll, apply a
// revision and deliver telemetry, and a node of the other version enrolls.
func TestMixedVersions(t *testing.T) {
	testkit.Parallel(t)
	released, b, c := buildReleased(t), startBackends(t), prepareManager(t)
	alive := map[string]api.NodeState{}
	for i, step := range []struct{ name, manager, newNode string }{
		{"released", released, bin},
		{"upgraded", bin, released},
		{"downgraded", released, ""},
	} {
		c.programs = step.manager
		c.runManager()
		if step.newNode != "" {
			c.programs = step.newNode
			n := c.addNode(fmt.Sprint("gw-", i), b.config())
			alive[n.name] = api.Alive
		}
		c.waitStates(testkit.Timeout, alive)

		path, file := "/"+step.name, filepath.Join(c.dir, "revision.json")
		writeJSON(t, file, b.configWith(path))
		mustRun(t, "timeout", "120", filepath.Join(bin, "binnacle"), "--manager", c.base, "--token-file", filepath.Join(c.dir, "tokens", "admin.token"),
			"config", "push", "--rollout=all", "--yes", file)
		for _, n := range c.nodes {
			if err := once(defaultClient, "http://"+n.addr+path); err != nil {
				t.Fatalf("%s does not serve the revision of the %s manager: %v", n.name, step.name, err)
			}
		}
		testkit.Eventually(t, testkit.Timeout, "the "+step.name+" manager has every node's request", func() error {
			series, err := c.client.Query(t.Context(), fmt.Sprintf(`count by (instance) (http_server_request_duration_seconds{http_route=%q})`, path), time.Time{}, 0, 0)
			if err == nil && len(series) != len(c.nodes) {
				err = fmt.Errorf("got %v; want %d nodes", series, len(c.nodes))
			}
			return err
		})
		c.manager.stop(t)
	}
}
