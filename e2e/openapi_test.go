//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestGeneratedClient gives the manager's OpenAPI description to public tools. swagger-parser
// validates it, and oazapfts generates a client that pushes a revision and rolls it out.
func TestGeneratedClient(t *testing.T) {
	tools := must(filepath.Abs("testdata/openapi-client"))
	_, noNode := exec.LookPath("node")
	if _, err := os.Stat(tools + "/node_modules"); err != nil || noNode != nil {
		t.Skip("the client generator is not installed: install Node.js and run `npm ci` in " + tools)
	}
	testkit.Parallel(t)
	b, c, dir := startBackends(t), startManager(t), t.TempDir()
	n := c.addNode("gw-1", b.config())
	if err := os.Symlink(tools+"/node_modules", dir+"/node_modules"); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"openapi.json": c.must("api", "GET", "/v1/openapi.json"),
		"push.mts":     string(must(os.ReadFile(tools + "/push.mts"))),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	node := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "node", args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("node %.100s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(string(out))
	}
	node("-e", `require("@apidevtools/swagger-parser").validate("openapi.json")`)
	node("node_modules/.bin/oazapfts", "openapi.json", "client.mts")
	node("node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "push.mts")

	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
	next := b.configWith("/added")
	next["timeout"] = "1m"
	rollout := node("-e", `const [, url, token, config] = process.argv; import("./push.mjs").then((m) => m.push(url, token, JSON.parse(config))).then(console.log)`,
		c.base, c.token("admin.token"), string(must(json.Marshal(next))))
	testkit.WaitFor(t, "the node serves the new endpoint", func() error { return once(defaultClient, "http://"+n.addr+"/added") })
	revision := must(c.client.Revisions(t.Context(), "default"))[0]
	if to := must(c.client.Rollout(t.Context(), rollout)).To; to != revision.Number || revision.Message != "from a generated client" {
		t.Errorf("rollout %s is to revision %d; the group has %+v", rollout, to, revision)
	}
}
