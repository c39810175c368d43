//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/bootstrap"
)

// TestNewNodeStartsFromAPeer kills the manager, adds a node, and brings the manager back.
func TestNewNodeStartsFromAPeer(t *testing.T) {
	testkit.Parallel(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) }))
	defer backend.Close()
	c := startManager(t)
	push := func(name string) {
		file := filepath.Join(c.dir, name+".json")
		writeJSON(t, file, json.RawMessage(fmt.Sprintf(`{"version": 3, "timeout": "1m", "endpoints": [{"endpoint": "/which", "output_encoding": "no-op",
			"backend": [{"host": [%q], "url_pattern": "/%s/${env:ZONE}"}]}]}`, backend.URL, name)))
		c.must("config", "push", "--group", "edge", "--rollout=all", "--no-wait", file)
	}
	tokenFile, peerAddr := textFile(t, c.must("token", "create", "--group", "edge")), testkit.FreeAddr(t)
	add := func(name, key, addr string) *node {
		c.env = []string{"ZONE=" + name}
		return c.addNodeWith(name, map[string]any{"version": 3}, func(block map[string]any) {
			block["token_file"], block["bootstrap"], block["allow"] = tokenFile, map[string]any{key: addr}, map[string]any{"env": []string{"ZONE"}}
		})
	}
	refused := func(what, token, why string) {
		t.Helper()
		tok, err := membership.ParseJoinToken(token)
		if err != nil {
			t.Fatal(err)
		}
		testkit.WaitFor(t, "the refusal of "+what, func() bool {
			_, err := bootstrap.Fetch(t.Context(), bootstrap.Request{Peers: []string{peerAddr}, Secret: tok.Secret, Fingerprint: tok.Fingerprint})
			if err == nil {
				t.Fatalf("%s got the configuration", what)
			}
			return strings.Contains(err.Error(), why)
		})
	}
	unfit := map[string]string{
		"a revoked token":          c.must("token", "create", "--group", "edge", "--name", "lost"),
		"a token of another group": c.must("token", "create", "--group", "payments"),
		"a token for one use":      c.must("token", "create", "--group", "edge", "--uses", "1"),
		"a token for all groups":   c.must("token", "create", "--all-groups"),
	}

	old := add("old", "listen", peerAddr)
	refused("a good token while the manager is up", unfit["a revoked token"], "can reach a manager")
	c.must("token", "revoke", "lost")
	push("one")
	old.awaitBody(t, "/which", "/one/old")
	refused("a revoked token", unfit["a revoked token"], "not valid here")

	c.manager.kill(t)
	old.stop(t) // the bundle outlasts a restart
	c.runNode(old)
	for what, token := range unfit {
		refused(what, token, "not valid here")
	}
	began := time.Now()
	fresh := add("new", "peers", peerAddr)
	fresh.awaitBody(t, "/which", "/one/new") // with its own values, not the peer's
	t.Logf("the new node served the group's revision after %v", time.Since(began))

	old.stop(t)
	c.runManager()
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"new": api.Alive})
	push("two")
	fresh.awaitBody(t, "/which", "/two/new")

	bundles := func() int {
		files, _ := filepath.Glob(filepath.Join(c.dir, "old", "state", "bootstrap.json*"))
		return len(files)
	}
	before := bundles()
	c.must("nodes", "revoke", "old")
	c.runNode(old)
	testkit.WaitFor(t, "the revoked peer to delete its bundle", func() bool { return before > 0 && bundles() == 0 })
}

// awaitBody waits until the node responds to path with the body want.
func (n *node) awaitBody(t *testing.T, path, want string) {
	t.Helper()
	testkit.WaitFor(t, n.name+" to respond with "+want, func() bool {
		resp, err := http.Get("http://" + n.addr + path)
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body) == want
	})
}
