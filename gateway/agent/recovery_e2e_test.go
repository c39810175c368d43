//go:build e2e

package agent

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestKilledWorkerKeepsAProvenRevision(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m).run()
	m.proven(m.push(1, n.config("open")))
	m.proven(m.push(2, n.config("protected")))
	for range crashesAnyTime + 1 {
		pid, reported := n.agent.Status().Worker.PID, m.last().OutOfMemory
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		testkit.WaitFor(t, "the report of the next worker", func() bool {
			s := m.last()
			return s.Serving && s.OutOfMemory.After(reported) && n.agent.Status().Worker.PID != pid
		})
		n.which("protected")
	}
}

func TestRevisionWithdrawnDuringItsDownload(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m).run()
	m.proven(m.push(1, n.config("one")))

	download := make(chan struct{})
	m.change(func(*api.Plan) { m.holdConfig = func() { download <- struct{}{}; <-download } })
	m.push(2, n.config("withdrawn"))
	testkit.Receive(t, download)
	m.push(1, n.config("one"))
	m.change(func(p *api.Plan) { p.Serial, p.Drain = 100, true })
	testkit.WaitFor(t, "the rollback to arrive", func() bool { return n.agent.Status().Serial == 100 })
	download <- struct{}{}

	testkit.WaitFor(t, "the node to carry out the last plan", func() bool { return m.last().Draining })
	if got := n.agent.metric(`binnacle_agent_applies_total{result="ok"}`).Get(); got != 1 {
		t.Errorf("the node applied %d revisions; want only the first", got)
	}
}

func TestCrashDuringARollback(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m).run()
	good := m.push(1, n.config("one"))
	m.proven(good)
	m.applied(m.push(2, n.config("two")))

	pid := n.agent.Status().Worker.PID
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	m.push(1, n.config("one"))
	testkit.WaitFor(t, "the rollback to begin", func() bool { return m.last().Attempted.RevisionRef == good })
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the next worker", func() bool { s := n.agent.Status().Worker; return s.Serving && s.PID != pid })
	n.which("one")
}

// holdRequest starts a request that stays in the backend until finish is called. finish
// returns the client's error. more has further top-level keys of the configuration.
func (n *node) holdRequest(more string) (finish func() error) {
	arrived, release, result := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	n.backend = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		close(arrived)
		select {
		case <-release:
			_, _ = io.WriteString(w, "done")
		case <-r.Context().Done():
		}
	}))
	n.t.Cleanup(n.backend.Close)
	n.m.applied(n.m.push(1, []byte(strings.Replace(string(n.configAt(n.port, "slow", more)), `"1m"`, `"1h"`, 1))))
	// If the revision needs a new worker, the old one may accept the request while it stops.
	testkit.WaitFor(n.t, "a request reaches the revision's backend", func() bool {
		go func() {
			_, err := n.get("/which")
			result <- err
		}()
		select {
		case <-arrived:
			return true
		case err := <-result:
			if err != nil {
				n.t.Fatal(err)
			}
			return false
		}
	})
	return func() error {
		close(release)
		return testkit.Receive(n.t, result)
	}
}

func TestReplacedWorker(t *testing.T) {
	testkit.Parallel(t)
	replace := func(t *testing.T, more string) (n *node, finish func() error) {
		t.Parallel()
		n = newNode(t, newManager(t)).run()
		finish = n.holdRequest(more)
		// The worker's last configuration has a short timeout, but the request is older.
		n.m.applied(n.m.push(2, []byte(strings.Replace(string(n.configAt(n.port, "quick", more)), `"1m"`, `"1s"`, 1))))
		n.m.applied(n.m.push(3, n.configAt(n.port, "next", `, "idle_timeout": "77s"`)))
		return n, finish
	}
	t.Run("finishes a long request", func(t *testing.T) {
		_, finish := replace(t, "")
		time.Sleep(DefaultOptions().DrainTimeout + 3*time.Second) // Real time: a request that outlasts the limit of a stop.
		if err := finish(); err != nil {
			t.Errorf("the request failed: %v", err)
		}
	})
	t.Run("does not delay a stop", func(t *testing.T) {
		n, finish := replace(t, "")
		if err := n.stop(); err != nil {
			t.Error(err)
		}
		if finish() == nil {
			t.Error("the request outlived the node")
		}
	})
	t.Run("reports aborted requests", func(t *testing.T) {
		n, finish := replace(t, `, "max_shutdown_wait_time": "1s"`)
		testkit.WaitFor(t, "the report", func() bool { return !n.m.last().RequestsCut.IsZero() })
		if finish() == nil {
			t.Error("the request outlived max_shutdown_wait_time")
		}
	})
}

func TestSuperviseOtherFormats(t *testing.T) {
	testkit.Parallel(t)
	for name, format := range map[string]string{
		"krakend.yaml": "version: 3\nport: %d\nlisten_ip: 127.0.0.1\ntimeout: 1m\nendpoints:\n- endpoint: /which\n  output_encoding: no-op\n  backend:\n  - host: [%q]\n    url_pattern: /%s\n",
		"krakend.toml": "version = 3\nport = %d\nlisten_ip = '127.0.0.1'\ntimeout = '1m'\n[[endpoints]]\nendpoint = '/which'\noutput_encoding = 'no-op'\n[[endpoints.backend]]\nhost = [%q]\nurl_pattern = '/%s'\n",
	} {
		t.Run(name, func(t *testing.T) {
			m := newManager(t)
			n := newKrakenD(t, m)
			n.file = filepath.Join(filepath.Dir(n.file), name)
			n.program.Command[3] = n.file
			n.write(n.file, fmt.Appendf(nil, format, n.port, n.backend.URL, "own"))
			n.run().which("own")
			m.applied(m.push(1, fmt.Appendf(nil, format, n.port, n.backend.URL, "one")))
			n.which("one")
		})
	}
}
