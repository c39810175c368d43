//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestReleasedBehavior holds the series, exit codes and statuses that dashboards and
// scripts written for a release rely on.
func TestReleasedBehavior(t *testing.T) {
	testkit.Parallel(t)
	c, config := startManager(t), startBackends(t).configWith("/x")
	n, admin := c.addNode("gw", config), c.token("admin.token")
	id := string(c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw": api.Alive})[0].ID)

	testkit.WaitFor(t, "all released series are written", func() error {
		var stored struct{ Data []string }
		if err := errors.Join(once(defaultClient, "http://"+n.addr+"/merged/1"), c.get("/prometheus/api/v1/label/__name__/values", admin, &stored)); err != nil {
			return err
		}
		if missing := slices.DeleteFunc(released.List(t, "series"), func(name string) bool { return slices.Contains(stored.Data, name) }); len(missing) > 0 {
			return fmt.Errorf("missing: %v", missing)
		}
		return nil
	})

	exits := func(want int, command string, args ...string) {
		t.Helper()
		if _, stderr, got := c.cli(append(strings.Fields(command), args...)...); got != want {
			t.Errorf("binnacle %s: got exit code %d; want %d: %s", command, got, want, stderr)
		}
	}
	good := jsonFile(t, config)
	exits(0, "config push", good)
	exits(0, "config push --group fresh", good)
	exits(0, "config push --dry-run --group unborn", good)
	exits(0, "config push --group named --format krakend", good)
	exits(3, "config push --group defualt --rollout=all", good)
	exits(3, "config history --group defualt")
	exits(3, "config push", textFile(t, "{"))
	exits(4, "config push --rollout=all --yes", textFile(t, `{"version": 3, "name": "${env:NOT_ALLOWED}"}`))
	exits(0, "config show 1 --raw")
	exits(0, "nodes -o json")
	exits(2, "nodes --no-such-flag")
	exits(0, "drain gw")
	exits(0, "undrain gw")
	exits(0, "token create --kind api --role viewer --name v")

	returns := func(want int, method, path, token string, body []byte) {
		t.Helper()
		req := must(http.NewRequestWithContext(t.Context(), method, c.base+path, bytes.NewReader(body)))
		req.Header.Set("Authorization", "Bearer "+token)
		resp := must(c.caller().Do(req))
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s %s: got %s; want %d", method, path, resp.Status, want)
		}
	}
	other := must(c.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Role: "viewer", Name: "other"}))
	own := must(c.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Role: "admin", Name: "own"}))
	returns(201, "POST", "/v1/groups/by-api/revisions", admin, must(json.Marshal(config)))
	returns(204, "DELETE", "/v1/tokens/"+other.ID, admin, nil)
	returns(204, "DELETE", "/v1/tokens/"+own.ID, own.Secret, nil)
	returns(204, "POST", "/v1/nodes/"+id+"/drain", admin, nil)
	returns(200, "POST", "/v1/nodes/"+id+"/revoke", admin, nil)

	c.manager.stop(t)
	exits(5, "status")
}
