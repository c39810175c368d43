package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/released"
)

func TestReleasedClusterKeys(t *testing.T) {
	const manager = `"manager": "127.0.0.1:9899"`
	examples := map[string]string{
		"manager":        manager,
		"manager.list":   `"manager": ["127.0.0.1:9899", "127.0.0.2:9899"]`,
		"token_file":     manager,
		"name":           manager + `, "name": "n-1"`,
		"group":          manager + `, "group": "edge"`,
		"labels":         manager + `, "labels": {"zone": "a"}`,
		"advertise":      manager + `, "advertise": "127.0.0.1:8080"`,
		"state_dir":      manager + `, "state_dir": "state"`,
		"gossip":         manager + `, "gossip": "off"`,
		"allow":          manager + `, "allow": {"env": ["A"], "files": ["/srv/a"]}`,
		"allow.env":      manager + `, "allow": {"env": ["A*"]}`,
		"allow.files":    manager + `, "allow": {"files": ["/srv/a/"]}`,
		"allow.lua_libs": manager + `, "allow": {"lua_libs": true}`,
		"spool_bytes":    manager + `, "spool_bytes": 1048576`,
		"drain_delay":    manager + `, "drain_delay": "1s"`,
		"bootstrap":      manager + `, "bootstrap": {"listen": "127.0.0.1:9896", "peers": ["127.0.0.2:9896"]}`,
	}
	file := filepath.Join(t.TempDir(), "krakend.json")
	released.Require(t, "cluster-keys", func(key string) bool {
		config := fmt.Appendf(nil, `{"version": 3, "extra_config": {"@cluster": {"token_file": "join.token", %s}}}`, examples[key])
		if err := os.WriteFile(file, config, 0o600); err != nil {
			t.Fatal(err)
		}
		return run(t.Context(), []string{"check", "-c", file}, t.Output(), t.Output()) == 0
	})
}
