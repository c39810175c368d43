//go:build e2e

package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/program"
	"github.com/binnacle-project/binnacle/gateway/krakendtest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// newKrakenD prepares a node whose program stands for KrakenD.
func newKrakenD(t *testing.T, m *fakeManager) *node {
	t.Helper()
	n := newNode(t, m)
	bin := filepath.Join(filepath.Dir(n.file), "krakend")
	if err := krakendtest.Install(bin); err != nil {
		t.Fatal(err)
	}
	n.program = &program.Options{Command: []string{bin, "run", "-c", n.file}, Check: bin + " check -tc {}",
		Health: fmt.Sprintf("http://127.0.0.1:%d/__health", n.port), Settle: 20 * time.Second}
	return n
}

// conflict is a configuration that parses and makes KrakenD exit at its start.
func (n *node) conflict() []byte {
	return fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "port": %d, "listen_ip": "127.0.0.1", "endpoints": [
		{"endpoint": "/a/{id}", "backend": [{"host": [%q], "url_pattern": "/"}]}, {"endpoint": "/a/{name}/x", "backend": [{"host": [%[2]q], "url_pattern": "/"}]}]}`, n.port, n.backend.URL)
}

// TestSuperviseKrakenD brings a program that cannot reload through good and bad
// revisions.
func TestSuperviseKrakenD(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newKrakenD(t, m)
	n.delay = 200 * time.Millisecond
	n.run()
	n.which("own")
	testkit.WaitFor(t, "the node to say that it restarts for each revision", func() bool { return m.last().Restarts })

	good := m.push(1, []byte(strings.Replace(string(n.config("one")), `"version": 3,`, `"version": 3, "extra_config": {"telemetry/opentelemetry": {
		"metric_reporting_period": 1, "exporters": {"otlp": [{"host": "127.0.0.1", "port": ${relay:port}}]}}},`, 1)))
	m.applied(good)
	n.which("one")
	m.mu.Lock()
	if !slices.ContainsFunc(m.statuses, func(s api.Status) bool { return s.Serving && s.Draining }) {
		t.Error("load balancers did not hear of the restart before it came")
	}
	m.mu.Unlock()
	testkit.WaitFor(t, "the telemetry that the file sends to the relay", func() bool { return m.count(func() int { return len(m.exports) }) > 0 })
	testkit.WaitFor(t, "the revision to be the last good one, and traffic to be welcome again", func() bool {
		s := m.last()
		return s.LastGood != nil && s.LastGood.RevisionRef == good && s.Serving && !s.Draining
	})

	attempted := func(ref api.RevisionRef, why string) time.Time {
		t.Helper()
		testkit.WaitFor(t, why, func() bool {
			s := m.last()
			return s.Attempted != nil && s.Attempted.RevisionRef == ref && strings.Contains(s.Attempted.Error, why)
		})
		return m.last().Attempted.Time
	}
	pid := n.agent.Status().Worker.PID
	attempted(m.push(2, n.conflict()), "conflicts with existing wildcard")
	if n.agent.Status().Worker.PID != pid {
		t.Error("the program was restarted for a file that its check refuses")
	}

	// A file that only a start finds out about costs one restart, and no other.
	n.stop()
	n.program.Check = ""
	n.run()
	bad := m.push(3, n.conflict())
	first := attempted(bad, "panic: ")
	testkit.WaitFor(t, "what ran before", func() bool { got, err := n.get("/which"); return err == nil && got == "/one" })
	again := func(edit func(p *api.Plan)) {
		m.change(func(p *api.Plan) {
			p.Serial++
			edit(p)
		})
	}
	again(func(p *api.Plan) { p.Restart = &api.RestartOrder{ID: "r1"} })
	testkit.WaitFor(t, "the restart", func() bool { return m.last().RestartDone == "r1" })
	n.stop()
	n.run()
	testkit.WaitFor(t, "a report of the new agent", func() bool { s := m.last(); return s.Serving && !s.Draining })
	again(func(p *api.Plan) { p.Drain = true })
	testkit.WaitFor(t, "the drain", func() bool { return m.last().Draining })
	if got := m.last().Attempted.Time; !got.Equal(first) {
		t.Errorf("the revision was tried again at %v, after %v, though nobody ordered it", got, first)
	}
	again(func(p *api.Plan) {
		p.Revision = new(*p.Revision) // a poll may still be encoding the old one
		p.Revision.Since, p.Drain = time.Now(), false
	})
	testkit.WaitFor(t, "another try by a new order", func() bool { s := m.last(); return s.Attempted.Error != "" && s.Attempted.Time.After(first) })
	testkit.WaitFor(t, "what ran before", func() bool { got, err := n.get("/which"); return err == nil && got == "/one" })

	if err := n.stop(); err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
