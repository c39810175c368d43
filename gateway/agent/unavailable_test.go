//go:build e2e

package agent

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// secretNode is a node whose revisions can need the file secret.
type secretNode struct {
	*node
	secret string
}

func withSecret(n *node) secretNode {
	dir := n.t.TempDir()
	n.allow = krakendfile.AllowList{Files: []string{dir + "/"}}
	s := secretNode{n, filepath.Join(dir, "secret")}
	s.mount()
	return s
}

func (n secretNode) mount() { n.write(n.secret, []byte("secret")) }

// needing returns a configuration whose endpoint answers "/<name>-secret".
func (n secretNode) needing(name string) []byte {
	return bytes.Replace(n.config(name), []byte(`"/`+name+`"`), []byte(`"/`+name+`-${file:`+n.secret+`}"`), 1)
}

// stopAndUnmount stops the node, and takes its secret away.
func (n secretNode) stopAndUnmount() {
	if err := n.stop(); err != nil {
		n.t.Fatal(err)
	}
	if err := os.Remove(n.secret); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) wantUnavailable() {
	n.t.Helper()
	for _, path := range []string{"/which", "/__health", "/unknown"} {
		if code, _ := n.status(path); code != http.StatusServiceUnavailable {
			n.t.Errorf("GET %s: got %d; want 503", path, code)
		}
	}
}

func (n *node) awaitHealthy(which string) {
	n.t.Helper()
	testkit.WaitFor(n.t, "the node to be healthy", func() bool { code, _ := n.status("/__health"); return code == http.StatusOK })
	n.which(which)
}

func reportsUnavailable(s api.Status) bool {
	return s.NotReady && s.Draining && s.Applied == nil && s.Attempted != nil && strings.Contains(s.Attempted.Error, "secret")
}

func TestNodeWithoutItsSecretIsUnavailable(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newNode(t, m))
	n.run()
	m.proven(m.push(1, n.needing("one")))
	m.proven(m.push(2, n.needing("two")))
	n.stopAndUnmount()
	n.run().wantUnavailable()
	testkit.WaitFor(t, "the report", func() bool { return reportsUnavailable(m.last()) })

	// Neither crashes nor a further start bring its own file back.
	for range crashesAnyTime {
		pid := n.agent.Status().Worker.PID
		if err := syscall.Kill(pid, syscall.SIGABRT); err != nil {
			t.Fatal(err)
		}
		testkit.WaitFor(t, "the next worker", func() bool { s := n.agent.Status().Worker; return s.Serving && s.PID != pid })
		n.wantUnavailable()
	}
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	m.stop()
	n.run().wantUnavailable()

	n.mount()
	n.awaitHealthy("two-secret")
	// The worker answers before the agent has recorded that it does.
	testkit.WaitFor(t, "the status has revision 2 without an error", func() bool {
		s := n.agent.Status().Status
		return s.Applied != nil && s.Applied.Number == 2 && s.Attempted.Error == ""
	})
}

func TestNodeWithoutItsSecretRunsAnEarlierRevision(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newNode(t, m))
	n.run()
	m.proven(m.push(1, n.config("one")))
	m.proven(m.push(2, n.needing("two")))
	n.stopAndUnmount()
	n.run().awaitHealthy("one")
}

func TestNodeWithoutItsSecretRunsNoRevisionThatWasRolledBack(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newNode(t, m))
	n.run()
	m.proven(m.push(1, n.needing("one")))
	m.proven(m.push(2, n.config("leak")))
	m.proven(m.push(1, n.needing("one")))
	n.stopAndUnmount()
	n.run().wantUnavailable()
	n.mount()
	n.awaitHealthy("one-secret")
}

func TestUnavailableNodeFollowsItsPlan(t *testing.T) {
	testkit.Parallel(t)
	for want, order := range map[string]func(*node){
		"two": func(n *node) { n.m.push(2, n.config("two")) },
		"own": func(n *node) { n.m.change(func(p *api.Plan) { p.Serial, p.Revision = p.Serial+1, nil }) },
	} {
		m := newManager(t)
		n := withSecret(newNode(t, m))
		n.run()
		m.proven(m.push(1, n.needing("one")))
		n.stopAndUnmount()
		n.run().wantUnavailable()
		order(n.node)
		n.awaitHealthy(want)
	}
}

func TestProgramWithoutItsSecretIsNotStarted(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newKrakenD(t, m))
	n.run()
	m.proven(m.push(1, n.needing("one")))
	n.stopAndUnmount()
	n.start()
	testkit.WaitFor(t, "the report", func() bool { s := m.last(); return reportsUnavailable(s) && !s.Serving })
	if code, _ := n.status("/which"); code != 0 {
		t.Errorf("GET /which: got %d; want a closed port", code)
	}
	m.stop()
	n.mount()
	n.awaitHealthy("one-secret")
}
