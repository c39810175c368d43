//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// Three nodes share a quota exactly. An operator reads and resets it through a manager that does not lead.
func TestQuotaOfAConsumer(t *testing.T) {
	testkit.Parallel(t)
	redis, c := testkit.StartRedis(t), startManager(t)
	conf := guardedConfig(t, object{"key": "hush", "@name": "acme"})
	extra := conf["extra_config"].(object)
	extra["redis"] = object{"connection_pools": []object{{"name": "r", "address": redis.Addr, "@timeout": "1m"}}}
	extra["governance/processors"] = object{"quotas": []object{{"name": "plans", "connection_name": "r", "rules": []object{{"name": "all", "limits": []object{{"amount": 100, "unit": "year"}}}}}}}
	extra["governance/quota"] = object{"quota_name": "plans", "tier_key": "X-Plan", "tiers": []object{{"tier_value_as": "*", "rule_name": "all", "strategy": "consumer"}}}
	g := newManagerGroup(c)
	g.invite("b", c)
	follower := g.by[g.except(g.await("2 managers", "a", "b"))[0]]
	for i := range 3 {
		c.addNode(fmt.Sprint("gw-", i), guardedConfig(t))
	}
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-0": api.Alive, "gw-1": api.Alive, "gw-2": api.Alive})
	file := filepath.Join(c.dir, "revision.json")
	writeJSON(t, file, conf)
	c.must("config", "push", file, "--rollout=all", "--no-wait")
	c.waitApplied()

	allowed := func(each int) int64 {
		var n atomic.Int64
		var wg sync.WaitGroup
		for i := range 15 {
			wg.Go(func() {
				for range each {
					if statusAt(c.nodes[i%3], "/orders?k=hush", "") == http.StatusOK {
						n.Add(1)
					}
				}
			})
		}
		wg.Wait()
		return n.Load()
	}
	reader := "--token-file=" + textFile(t, c.must("token", "create", "--name=billing", "--right=consumers:read"))
	if n := allowed(2); n != 30 {
		t.Fatalf("%d of 30 requests passed", n)
	}
	if out := strings.Join(strings.Fields(follower.must("quota", "show", "acme", reader)), " "); !strings.Contains(out, "year 100 30 70") {
		t.Errorf("quota show: got %s; want 30 used and 70 remaining", out)
	}
	if n := allowed(20); n != 70 {
		t.Errorf("%d further requests passed; want 70", n)
	}
	follower.refuses("needs the role", "quota", "reset", "acme", reader)
	follower.refuses("no quota", "quota", "reset", "acme", "--quota=other")
	follower.must("quota", "reset", "acme")
	if n := allowed(20); n != 100 {
		t.Errorf("after the reset, %d requests passed; want 100", n)
	}
	if log := c.must("audit", "export", "-"); !strings.Contains(log, `"plans, *, year":"100"`) || !strings.Contains(log, `"consumer":"acme"`) {
		t.Errorf("the audit log lacks the reset:\n%s", log)
	}
}
