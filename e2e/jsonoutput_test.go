//go:build e2e

package e2e

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// With -o json, the standard output of a command that changes something is one JSON document.
func TestJSONOutput(t *testing.T) {
	testkit.Parallel(t)
	b, c := startBackends(t), startManager(t)
	n := c.addNode("gw-1", b.config())
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
	for _, name := range []string{"first", "second"} {
		conf := b.configWith("/" + name)
		conf["timeout"] = "1m"
		writeJSON(t, filepath.Join(c.dir, name+".json"), conf)
	}
	for _, step := range [][2]string{
		{"config push DIR/first.json --rollout=all", `"state": "completed"`},
		{"config push DIR/second.json --dry-run", `"diff"`},
		{"config push DIR/second.json --if-no-revision", `"pushed": false`},
		{"config push DIR/second.json", `"number": 2`},
		{"rollout start 2 --yes --no-wait", `"to": 2`},
		{"rollout watch r2", `"state": "completed"`},
		{"rollback", `"to": 1`},
		{"config pull DIR/pulled.json", `"file"`},
		{"drain gw-1", `"action": "drain"`},
		{"token create --kind api --role viewer --name week --expires-in 7d", `"expires"`},
		{"token revoke week", `"token"`},
		{"backup DIR/backup", `"entries"`},
		{"audit export DIR/audit", `"file"`},
		{"alert rules", `"groups"`},
		{"grafana clusters --dir DIR/grafana --engine-url http://cortex.invalid --tenants eu,us", `"files"`},
		{"grafana export DIR/grafana", `"files"`},
		{"license keygen --out DIR/issuer", `"key_id"`},
		{"license issue --key DIR/issuer --customer ann --expires-in 1y --out DIR/license", `"license"`},
		{"license inspect DIR/license --keys DIR/issuer.pub", `"verified": true`},
	} {
		stdout, stderr, code := c.cli(strings.Fields(strings.ReplaceAll(step[0], "DIR", c.dir) + " -o json")...)
		if code != 0 || !json.Valid([]byte(stdout)) || !strings.Contains(stdout, step[1]) {
			t.Errorf("%s: exit code %d; want JSON with %s:\n%s\n%s", step[0], code, step[1], stdout, stderr)
		}
	}
	if _, stderr, code := c.cli("config", "psuh", "krakend.json"); code != 2 || !strings.Contains(stderr, "push") {
		t.Errorf("config psuh: exit code %d: %s", code, stderr)
	}
}
