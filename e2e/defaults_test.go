//go:build e2e

package e2e

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func fileWithEndpoint(backend, name string, extra map[string]any) map[string]any {
	return map[string]any{"version": 3, "name": name, "timeout": "20s", "endpoints": []any{map[string]any{
		"endpoint": "/a", "extra_config": extra, "backend": []any{map[string]any{"host": []string{backend}, "url_pattern": "/"}},
	}}}
}

func statusOfA(n *node, forwardedFor string) int {
	req := must(http.NewRequest(http.MethodGet, "http://"+n.addr+"/a", nil))
	req.Header.Set("X-Forwarded-For", forwardedFor)
	resp := must(defaultClient.Do(req))
	resp.Body.Close()
	return resp.StatusCode
}

func TestAScriptNeedsConsentToOpenAnEndpoint(t *testing.T) {
	testkit.Parallel(t)
	backend, c := startBackends(t).healthy.URL, startManager(t)
	closed := fileWithEndpoint(backend, "closed", map[string]any{"auth/api-keys": map[string]any{"roles": []string{"user"}}})
	open := jsonFile(t, fileWithEndpoint(backend, "open", map[string]any{}))
	n := c.addNode("gw", closed)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
	c.must("config", "push", "--rollout=all", jsonFile(t, closed))

	const loss = "protection_lost:GET /a"
	push := []string{"config", "push", "--rollout=all", open}
	edit := []string{"endpoint", "set", "GET", "/a", "--patch", `{"extra_config": null}`, "--rollout=all", "--wait"}
	job := append(slices.Clone(push), "--keep-edits", "--wait-for-manager=1m", "--skip-preview=now")
	for _, command := range [][]string{push, {"rollout", "start", "2"}, job, edit} {
		c.refuses("--accept '"+loss+"'", command...)
		c.refuses("--accept '"+loss+"'", append(command, "--accept", "protection_lost:GET /other")...)
	}
	for _, step := range []struct {
		command []string
		status  int
	}{
		{[]string{"nodes"}, http.StatusUnauthorized},
		{append(job, "--accept", loss), http.StatusOK},
		{[]string{"rollback"}, http.StatusUnauthorized},
		{append(edit, "--accept", loss), http.StatusOK},
	} {
		c.must(step.command...)
		if got := statusOfA(n, ""); got != step.status {
			t.Fatalf("after %q: got status %d; want %d", step.command, got, step.status)
		}
	}
}

// withoutProxyRule returns stored JSON as versions up to 0.9 have written it.
func withoutProxyRule(stored []byte) []byte {
	return bytes.ReplaceAll(stored, []byte(`"private_proxies"`), []byte(`"unknown"`))
}

// dropProxyRule removes that rule from the first revision of a stopped manager.
func (c *cluster) dropProxyRule() {
	store := statetest.Open(c.t, filepath.Join(c.dataDir(), "state"))
	revision := must(store.List(c.t.Context(), "rollout/revisions/"))[0]
	err := store.Txn(c.t.Context(), nil, []state.Op{state.OpPut(revision.Key, withoutProxyRule(revision.Value))})
	if err := errors.Join(err, store.Close()); err != nil {
		c.t.Fatal(err)
	}
}

// dropProxyRule removes that rule from the files of a stopped node.
func (n *node) dropProxyRule(t *testing.T) {
	for _, name := range []string{"plan.json", "ledger.json"} {
		path := filepath.Join(filepath.Dir(n.conf), "state", name)
		_, body, _ := bytes.Cut(must(os.ReadFile(path)), []byte("\n"))
		body = withoutProxyRule(body)
		sealed := fmt.Appendf(nil, "binnacle-state v1 %s %x\n%s", name, sha256.Sum256(body), body)
		if err := os.WriteFile(path, sealed, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAStoredRevisionKeepsItsRuleForAddresses(t *testing.T) {
	testkit.Parallel(t)
	backend, c := startBackends(t).healthy.URL, prepareManager(t)
	limited := func(name string) string {
		limit := map[string]any{"client_max_rate": 1, "every": "24h", "strategy": "ip"}
		return jsonFile(t, fileWithEndpoint(backend, name, map[string]any{"qos/ratelimit/router": limit}))
	}
	c.runManager()
	c.must("config", "push", "--rollout=all", limited("stored"))
	c.manager.stop(t)
	c.dropProxyRule()
	c.runManager()
	n := c.addNode("gw", map[string]any{"version": 3})
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
	c.waitApplied()

	client := 0
	isForgeable := func(at *node) bool {
		client++
		behindBalancer := fmt.Sprintf(", 2001:db8::%x", client)
		statusOfA(at, fmt.Sprintf("2001:db8:1::%x", client)+behindBalancer)
		return statusOfA(at, fmt.Sprintf("2001:db8:2::%x", client)+behindBalancer) != http.StatusTooManyRequests
	}
	wantForgeable := func(want bool) {
		t.Helper()
		if got := isForgeable(n); got != want {
			t.Fatalf("a client can choose its address: %t; want %t", got, want)
		}
	}
	awaitCondition := func(kind string, want bool) {
		t.Helper()
		testkit.WaitFor(t, fmt.Sprintf("the condition %s is %t", kind, want), func() bool {
			conditions := must(c.client.Nodes(t.Context()))[0].Conditions
			return slices.ContainsFunc(conditions, func(c api.Condition) bool { return c.Kind == kind }) == want
		})
	}
	wantForgeable(true)
	awaitCondition(api.CondTrustsEveryPeer, true)

	if _, warnings, code := c.cli("config", "push", "--rollout=all", limited("new")); code != 0 || !strings.Contains(warnings, "trusted_proxies") {
		t.Errorf("got the exit code %d and %q; want a rollout with advice", code, warnings)
	}
	wantForgeable(false)
	awaitCondition(api.CondTrustsEveryPeer, false)
	for range 50 {
		statusOfA(n, "198.51.100.1, 203.0.113.200")
	}
	awaitCondition(api.CondProxyNotListed, true)

	upgraded := c.addNode("upgraded", map[string]any{"version": 3})
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive, upgraded.name: api.Alive})
	c.waitApplied()
	upgraded.stop(t)
	upgraded.dropProxyRule(t)
	c.runNode(upgraded)
	testkit.WaitFor(t, "the upgraded node serves", listens(upgraded.addr))
	testkit.WaitFor(t, "it has the rule of its revision", func() bool { return !isForgeable(upgraded) })
	upgraded.stop(t)

	c.manager.stop(t)
	n.stop(t)
	c.runNode(n)
	testkit.WaitFor(t, "the node serves without its manager", listens(n.addr))
	wantForgeable(false)
	c.runManager()
	c.must("nodes", "forget", upgraded.name)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
	c.must("rollback")
	wantForgeable(true)
}

func TestARevokedNodeThatServesAgainIsCounted(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	here, barred := c.addNode("here", map[string]any{"version": 3}), c.addNode("barred", map[string]any{"version": 3})
	c.waitStates(testkit.Timeout, map[string]api.NodeState{here.name: api.Alive, barred.name: api.Alive})
	c.must("nodes", "revoke", barred.name, "--keep-token", "--yes")
	barred.stop(t)
	c.manager.stop(t)
	c.runManager()
	awaitRevocation := func(want string, wantCode int) {
		t.Helper()
		testkit.WaitFor(t, "a revocation reaches "+want, func() error {
			out, errs, code := c.cli("revocation", "add", "sub", "ann", "--expires-in", "1h")
			if !strings.Contains(out+errs, want) || code != wantCode {
				return fmt.Errorf("got the exit code %d and %s%s", code, out, errs)
			}
			return nil
		})
	}
	awaitRevocation("1 of 1 node", 0)

	cutOff := strings.ReplaceAll(string(must(os.ReadFile(barred.conf))), c.nodeAPI, testkit.FreeAddr(t))
	barred.conf = textFile(t, cutOff)
	c.runNode(barred)
	awaitRevocation("1 of 2 nodes", 1)
	var id string
	testkit.WaitFor(t, "the status names the node", func() bool {
		out, _, _ := c.cli("status")
		_, rest, isNamed := strings.Cut(out, "nodes forget --revoked ")
		id, _, _ = strings.Cut(rest, "`")
		return isNamed
	})
	c.must("nodes", "forget", "--revoked", id)
	awaitRevocation("1 of 1 node", 0)
}
