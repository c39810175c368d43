//go:build e2e

package e2e

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const signingSecret = "a secret for these tests, no other"

// bearerWithID returns the Authorization header of a token with this id.
func bearerWithID(jti string) string {
	return bearerWith(jwt.MapClaims{"jti": jti, "exp": 4000000000})
}

func bearerWith(claims jwt.MapClaims) string {
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, claims)
	token.Header["kid"] = "k"
	return "Bearer " + must(token.SignedString([]byte(signingSecret)))
}

// guardedConfig has /account, which needs a token, and /orders, which needs an API key in the
// query. It has no auth/revoker.
func guardedConfig(t *testing.T, keys ...object) object {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"keys": [{"kty": "oct", "kid": "k", "alg": "HS256", "k": %q}]}`, base64.RawURLEncoding.EncodeToString([]byte(signingSecret)))
	}))
	t.Cleanup(server.Close)
	endpoint := func(path, namespace string, block object) object {
		return object{"endpoint": path, "extra_config": object{namespace: block}, "input_query_strings": []string{"*"}, "backend": []object{{"host": []string{server.URL}, "url_pattern": "/"}}}
	}
	return object{"version": 3, "timeout": "1m", "extra_config": object{"auth/api-keys": object{"strategy": "query_string", "identifier": "k", "keys": keys}}, "endpoints": []object{
		endpoint("/account", "auth/validator", object{"alg": "HS256", "jwk_url": server.URL, "disable_jwk_security": true, "cache": true}),
		endpoint("/orders", "auth/api-keys", object{}),
	}}
}

// statusAt returns the status of a request to a node, or 0 without a response.
func statusAt(n *node, target, authorization string) int {
	req := must(http.NewRequest(http.MethodGet, "http://"+n.addr+target, nil))
	req.Header.Set("Authorization", authorization)
	resp, err := serviceClient.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

// refusesFromTheStart waits until a node serves the route, and fails if the token passes once.
func refusesFromTheStart(t *testing.T, n *node, jti string) {
	t.Helper()
	testkit.WaitFor(t, n.name+" to refuse "+jti, func() bool {
		status := statusAt(n, "/account", bearerWithID(jti))
		if status == http.StatusOK {
			t.Fatalf("%s let the revoked token %s pass", n.name, jti)
		}
		return status == http.StatusUnauthorized
	})
}

func TestCredentialsHoldForTheGroup(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	conf := guardedConfig(t, object{"key": "hush", "@name": "acme"}, object{"key": "mum", "@name": "initech"})
	push := func(conf object, flags ...string) {
		file := filepath.Join(c.dir, "revision.json")
		writeJSON(t, file, conf)
		c.must(append([]string{"config", "push", file}, flags...)...)
	}
	joinToken, peerAddr := textFile(t, c.must("token", "create", "--group", "default")), testkit.FreeAddr(t)
	first := c.addNodeWith("gw-1", conf, func(block object) { block["bootstrap"] = object{"listen": peerAddr} })
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive})
	push(conf, "--rollout=all", "--no-wait")
	c.waitApplied()
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	c.must("backup", snapshot)

	// A busy machine may need more than the command's five seconds. Repeating is harmless.
	confirmed := func(want string, args ...string) {
		t.Helper()
		testkit.WaitFor(t, want, func() error {
			if stdout, stderr, code := c.cli(args...); code != 0 || !strings.Contains(stdout, want) {
				return fmt.Errorf("exit code %d: %s%s", code, stdout, stderr)
			}
			return nil
		})
	}
	login := textFile(t, c.must("token", "create", "--name", "login", "--right", "jwt:revoke@default"))
	confirmed("revoked on 1 of 1 node", "revocation", "add", "jti", "--jwt", textFile(t, "\ufeff"+bearerWithID("stolen")+"\r\n"), "--token-file", login)
	for _, other := range [][]string{{"revocation", "add", "jti", "x", "--expires-in=1h", "--group=edge"}, {"revocation", "lift", "jti", "stolen"}, {"apikey", "create", "k"}, {"nodes"}} {
		c.refuses("needs the role", append(other, "--token-file", login)...)
	}
	issued := strings.TrimSpace(c.must("apikey", "create", "globex"))
	push(guardedConfig(t, object{"key": "mum", "@name": "initech"}))
	confirmed("revoked on 1 of 1 node", "apikey", "revoke", "acme") // which the newest revision does not have
	holds := func(n *node) {
		t.Helper()
		refusesFromTheStart(t, n, "stolen")
		got := fmt.Sprint(statusAt(n, "/account", bearerWithID("honest")), statusAt(n, "/orders?k=mum", ""), statusAt(n, "/orders?k="+issued, ""), statusAt(n, "/orders?k=hush", ""))
		if want := "200 200 200 401"; got != want {
			t.Fatalf("%s: an honest token, a key from the file, an issued key and a revoked key get %s; want %s", n.name, got, want)
		}
	}
	shown := c.must("config", "diff", "1", "2")
	holds(first)
	testkit.WaitFor(t, "the keys' names among the clients", func() bool {
		statusAt(first, "/orders?k="+issued, "")
		return strings.Contains(c.must("clients"), "key globex")
	})
	shown += c.must("clients") + c.must("events") + c.must("audit", "-o", "json") + c.must("requests", "-o", "json") + c.must("apikey", "list") + first.out.String() + c.manager.out.String()
	for _, secret := range []string{"hush", "=mum", `"mum`, issued} {
		if strings.Contains(shown, secret) {
			t.Errorf("the key %s is shown in:\n%s", secret, shown)
		}
	}

	c.manager.kill(t)
	first.stop(t)
	c.runNode(first)
	holds(first)
	holds(c.addNodeWith("gw-2", object{"version": 3}, func(block object) {
		block["token_file"], block["bootstrap"] = joinToken, object{"peers": peerAddr}
	}))

	data := filepath.Join(c.dir, "manager")
	if err := os.RemoveAll(filepath.Join(data, "state")); err != nil {
		t.Fatal(err)
	}
	testkit.Receive(t, start(t, "restore", "binnacle-manager", "restore", "--data-dir", data, "--from", snapshot).done)
	c.runManager()
	holds(c.addNode("gw-3", conf))
	confirmed("revoked on 3 of 3 nodes", "revocation", "list")
	confirmed("lifted on 3 of 3 nodes", "revocation", "lift", "jti", "stolen")
	for _, n := range c.nodes {
		if status := statusAt(n, "/account", bearerWithID("stolen")); status != http.StatusOK {
			t.Errorf("%s: the token gets %d after the lift; want 200", n.name, status)
		}
	}
}

// serviceClient never retries: Go repeats a request only on a connection that it has used before.
var serviceClient = &http.Client{Timeout: testkit.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
