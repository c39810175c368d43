//go:build e2e

package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDestinationsOfCredentials builds Lambda backends, and never calls them.
func TestDestinationsOfCredentials(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_CA_BUNDLE": "",
	} {
		t.Setenv(name, value)
	}
	m := newManager(t)
	n := newNode(t, m)
	own, earlier, other := testkit.FreeAddr(t), testkit.FreeAddr(t), testkit.FreeAddr(t)
	calling := func(name, addr string) []byte {
		return []byte(strings.Replace(string(n.config(name)), `"endpoints": [`, `"endpoints": [{"endpoint": "/f", "backend": [{"url_pattern": "/",
			"extra_config": {"backend/lambda": {"region": "eu-west-1", "endpoint": "http://`+addr+`"}}}]},`, 1))
	}
	push := func(r binnacle.Revision, addr string, permitted bool) {
		t.Helper()
		ref := m.push(r, calling(fmt.Sprintf("r%d", r), addr))
		testkit.WaitFor(t, fmt.Sprintf("revision %d with permitted = %t", r, permitted), func() bool {
			s := m.last()
			if permitted {
				return s.LastGood != nil && s.LastGood.RevisionRef == ref
			}
			return s.Attempted != nil && s.Attempted.RevisionRef == ref && strings.Contains(s.Attempted.Error, "AWS_ACCESS_KEY_ID to allow.env")
		})
	}
	n.write(n.file, calling("own", own))
	n.run()
	push(1, earlier, false)
	push(2, own, true)
	n.stop()

	n.allow.Env = []string{"AWS_ACCESS_KEY_ID"}
	n.run()
	push(3, earlier, true)
	n.stop()

	// An older agent needed no permission, and left no such file.
	n.allow.Env = nil
	files, _ := filepath.Glob(filepath.Join(n.state, fileDestinations+"*"))
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	n.run()
	n.which("r3")
	push(4, earlier, true)
	testkit.WaitFor(t, "a report of the exemption", func() bool { return strings.Contains(m.last().Exemption, "allow.env") })
	push(5, other, false)
}
