//go:build e2e

package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestLeaveOfRevisions: a revision's Lua reaches files only where the node's own
// block lets it, and goes on where it did before there was such leave.
func TestLeaveOfRevisions(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m)
	scripted := func(name string) []byte {
		return []byte(strings.Replace(string(n.config(name)), `"output_encoding": "no-op",`,
			`"output_encoding": "no-op", "extra_config": {"modifier/lua-endpoint": {"allow_open_libs": true, "pre": "io.open('/nowhere')"}},`, 1))
	}
	n.write(n.file, scripted("own")) // free, whatever the block says
	n.run()
	n.which("own")
	refused := func(r binnacle.Revision, why string, raw []byte) {
		t.Helper()
		ref := m.push(r, raw)
		testkit.WaitFor(t, fmt.Sprintf("the refusal of revision %d", r), func() bool {
			s := m.last()
			return s.Attempted != nil && s.Attempted.RevisionRef == ref && strings.Contains(s.Attempted.Error, why)
		})
	}
	refused(1, "lua_libs", scripted("one"))
	refused(2, "allow.files", []byte(strings.Replace(string(scripted("two")), `"pre": "io.open('/nowhere')"`, `"sources": ["/etc/hostname"]`, 1)))

	n.stop()
	n.luaLibs = true
	n.run()
	ref := m.push(3, scripted("three"))
	testkit.WaitFor(t, "last good", func() bool { s := m.last(); return s.LastGood != nil && s.LastGood.RevisionRef == ref })
	n.stop()

	// What an agent left that knew of no such leave.
	left, err := filepath.Glob(filepath.Join(n.state, fileExempt+"*"))
	if err != nil || len(left) == 0 {
		t.Fatalf("%q, %v", left, err)
	}
	for _, file := range left {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	n.luaLibs = false
	for range 2 {
		n.run()
		n.which("three")
		m.applied(api.RevisionRef{Number: 3, SHA256: ref.SHA256})
		n.stop()
	}
	n.run()
	refused(4, "lua_libs", scripted("four"))
	n.which("three")
}
