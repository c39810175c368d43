//go:build e2e

package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/agent/program"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestValuesStayOnTheNode: a revision that fails for what the node filled in is told
// of by the reference, to the manager and on disk.
func TestValuesStayOnTheNode(t *testing.T) {
	t.Setenv("BINNACLE_TEST_SECRET", "http://svc:marked@127.0.0.1:port")
	m := newManager(t)
	n := newNode(t, m)
	n.allow.Env = []string{"BINNACLE_TEST_SECRET"}
	n.program = &program.Options{Command: []string{"/bin/sh", "-c", "trap 'exit 0' TERM; while :; do sleep 0.05; done"},
		Check: "! grep host {}"} // says the line that it does not like
	n.write(n.file, []byte("own"))
	n.run()
	ref := m.push(1, []byte("host ${env:BINNACLE_TEST_SECRET}"))
	testkit.WaitFor(t, "the refusal", func() bool {
		s := m.last()
		return s.Attempted != nil && s.Attempted.RevisionRef == ref && s.Attempted.Error != ""
	})
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	kept, err := os.ReadFile(filepath.Join(n.state, fileLedger))
	if err != nil {
		t.Fatal(err)
	}
	for where, got := range map[string]string{"report": m.last().Attempted.Error, "ledger": string(kept)} {
		if strings.Contains(got, "marked") || !strings.Contains(got, "host ${env:BINNACLE_TEST_SECRET}") {
			t.Errorf("%s: %s", where, got)
		}
	}
}
