//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Each small consumer sends under a percent of the requests, which no other comparison of a gate notices.
func TestChangesAndConsumers(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	big, acme := object{"key": "big-key", "@name": "big", "roles": []string{"user"}}, object{"key": "acme-key", "@name": "acme", "roles": []string{"user"}}
	conf := guardedConfig(t, big, acme)
	keys := conf["extra_config"].(object)["auth/api-keys"].(object)
	validator := conf["endpoints"].([]object)[0]["extra_config"].(object)["auth/validator"].(object)
	conf["endpoints"].([]object)[1]["extra_config"].(object)["auth/api-keys"] = object{"roles": []string{"user"}}
	file := filepath.Join(c.dir, "revision.json")
	push := func(flags ...string) (string, int) {
		writeJSON(t, file, conf)
		stdout, stderr, code := c.cli(append([]string{"config", "push", file}, flags...)...)
		return stdout + stderr, code
	}
	for i := range 2 {
		c.addNode(fmt.Sprint("gw-", i), guardedConfig(t))
	}
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-0": api.Alive, "gw-1": api.Alive})
	push("--rollout=all", "--no-wait")
	c.waitApplied()

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, n := range c.nodes {
		clients.Go(func() {
			for i := 0; sleep.For(ctx, 3*time.Millisecond) == nil; i++ {
				switch i % 150 {
				case 0:
					statusAt(n, "/orders?k=acme-key", "")
				case 1:
					statusAt(n, "/account", bearerWith(jwt.MapClaims{"azp": "globex", "iss": "old"}))
				default:
					statusAt(n, "/orders?k=big-key", "")
				}
			}
		})
	}
	testkit.WaitFor(t, "a past of the consumers", func() error {
		var list api.ConsumerList
		if err := c.get("/v1/consumers", c.token("admin.token"), &list); err != nil || len(list.Rows) < 3 || list.Rows[2].Requests < 30 {
			return fmt.Errorf("got %v, %v", list, err)
		}
		return nil
	})
	wantWords := func(out string, code, wantCode int, words ...string) {
		t.Helper()
		for _, w := range words {
			if code != wantCode || !strings.Contains(out, w) {
				t.Fatalf("got exit code %d; want %d and %q in:\n%s", code, wantCode, w, out)
			}
		}
	}
	const locking = "--steps=1/2m,100%/5s"

	validator["issuer"] = "new" // the token is no longer recognized, so its requests have no consumer
	out, code := push("--rollout=steps", locking)
	wantWords(out, code, 4, "restricts GET /account, which globex called", "locked out (1 consumer): globex", "--expect token_invalid")
	delete(validator, "issuer")

	acme["roles"] = []string{"guest"}
	out, code = push("--rollout=steps", locking)
	wantWords(out, code, 4, "takes a role from the API key acme", "locked out (1 consumer): acme", "--expect role")
	if events := c.must("events"); strings.Contains(events, "acme") || !strings.Contains(events, "locks out") {
		t.Errorf("want the lockout without a name in the events:\n%s", events)
	}

	keys["keys"] = []object{acme} // most requests are now meant to fail
	acme["roles"] = []string{"user"}
	out, code = push()
	wantWords(out, code, 0, "removes the API key big, whose consumer called", "binnacle apikey revoke --group default big")
	c.must("rollout", "start", "4", "--strategy=steps", "--steps=1/1h,100%/5s", "--no-wait")
	testkit.WaitFor(t, "the gate to accept the removed key", func() error {
		var list struct{ Items []api.Rollout }
		if err := c.get("/v1/rollouts", c.token("admin.token"), &list); err != nil {
			return err
		}
		ro := list.Items[len(list.Items)-1]
		v := ro.Steps[0].Verdict
		if ro.State.Ended() {
			t.Fatalf("the rollout is %s: %s", ro.State, ro.Reason)
		} else if v == nil || v.Result != api.VerdictPass {
			return fmt.Errorf("got the verdict %+v", v)
		}
		return nil
	})
}
