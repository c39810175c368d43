//go:build e2e

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/krakendtest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// supervised is a cluster of programs that know nothing of it and cannot reload,
// behind HAProxy.
type supervised struct {
	*cluster
	backend string
	dead    string // takes requests and answers none
	port    int    // of all gateways, each at an address of its own
	krakend string
	haproxy *haproxy
	pushed  int
}

func startSupervised(t *testing.T, nodes int) (s *supervised, front string) {
	needCommand(t, "haproxy")
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if d, err := time.ParseDuration(r.URL.Query().Get("wait")); err == nil {
			time.Sleep(d) // Real time: a slow backend.
		}
		_, _ = io.WriteString(w, "here")
	}))
	t.Cleanup(backend.Close)
	dead := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	t.Cleanup(dead.Close)
	ports := testkit.FreePorts(t, 3)
	dns, front := fmt.Sprintf("127.0.0.1:%d", ports[0]), fmt.Sprintf("127.0.0.1:%d", ports[1])
	s = &supervised{backend: backend.URL, dead: dead.URL, port: ports[2]}
	s.cluster = startManager(t, "--dns-addr", dns)
	s.krakend = filepath.Join(s.dir, "krakend")
	if err := krakendtest.Install(s.krakend); err != nil {
		t.Fatal(err)
	}
	file := s.write("first.json", s.config(s.backend))
	if _, stderr, code := s.cli("config", "push", "--group", "edge", "--format", "opaque", file); code != 0 {
		t.Fatalf("the first push: %s", stderr)
	}
	for i := range nodes {
		n := &node{name: fmt.Sprintf("gw-%d", i+1), addr: fmt.Sprintf("127.0.2.%d:%d", i+1, s.port)}
		n.conf = s.write(n.name+".json", strings.Replace(silent(s.config(s.backend)), "${env:GATEWAY_IP}", s.ip(n), 1))
		t.Cleanup(func() { // a program outlives an agent that was killed
			if pid, err := s.pid(n); err == nil {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		})
		s.supervise(n)
		s.nodes = append(s.nodes, n)
	}
	s.haproxy = startHAProxy(t, documented(t, "haproxy", "10.0.0.5:53535", dns, "bind :8000", "bind "+front))
	s.haproxy.waitUp(t, s.nodes...)
	return s, front
}

func (s *supervised) ip(n *node) string { ip, _, _ := strings.Cut(n.addr, ":"); return ip }

func (s *supervised) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

const telemetry = `"telemetry/opentelemetry": {"metric_reporting_period": 2,
    "exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": ${relay:port}, "use_http": true}]}}`

// silent is a revision that sends no telemetry.
func silent(config string) string { return strings.Replace(config, telemetry, "", 1) }

// config is a revision whose endpoints ask that backend. No two are the same.
func (s *supervised) config(backend string, more ...string) string {
	s.pushed++
	var endpoints []string
	for _, method := range []string{"GET", "POST"} {
		endpoints = append(endpoints, fmt.Sprintf(`{"endpoint": "/x", "method": %q, "output_encoding": "no-op", "input_query_strings": ["wait"],
    "backend": [{"host": [%q], "url_pattern": "/", "method": %[1]q, "encoding": "no-op"}]}`, method, backend))
	}
	return fmt.Sprintf(`{"version": 3, "name": "revision %d", "listen_ip": "${env:GATEWAY_IP}", "port": %d, "timeout": "15s",
  "extra_config": {%s},
  "endpoints": [%s]}`, s.pushed, s.port, telemetry, strings.Join(append(endpoints, more...), ",\n  "))
}

// conflicting is a revision that parses and makes KrakenD exit at its start.
func (s *supervised) conflicting() string {
	const endpoint = `{"endpoint": %q, "backend": [{"host": [%q], "url_pattern": "/"}]}`
	return s.config(s.backend, fmt.Sprintf(endpoint, "/a/{id}", s.backend), fmt.Sprintf(endpoint, "/a/{name}/x", s.backend))
}

// supervise starts the agent of a node.
func (s *supervised) supervise(n *node) {
	n.process = startCommand(s.t, n.name, "/usr/bin/env", "GATEWAY_IP="+s.ip(n), filepath.Join(bin, "binnacle-gateway"), "supervise",
		"--manager", s.nodeAPI, "--token-file", textFile(s.t, s.must("token", "create", "--group", "edge")), "--group", "edge", "--name", n.name,
		"--state-dir", filepath.Join(s.dir, n.name), "--gossip", "off", "--allow-env", "GATEWAY_IP", "--advertise", n.addr,
		"--config-file", n.conf, "--check", s.krakend+" check -c {}", "--health", "http://"+n.addr+"/__health",
		"--", s.krakend, "run", "-c", n.conf)
}

// pid returns the process of a node's program.
func (s *supervised) pid(n *node) (int, error) {
	b, err := os.ReadFile(n.conf + ".pid")
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		return 0, err
	}
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err == nil && !bytes.Contains(args, []byte(n.conf)) {
		err = errors.New("the program has ended")
	}
	return pid, err
}

// ended waits until a process is gone.
func (s *supervised) ended(pid int) {
	s.t.Helper()
	testkit.WaitFor(s.t, fmt.Sprintf("process %d has ended", pid), func() error {
		if syscall.Kill(pid, 0) == nil {
			return errors.New("it is there")
		}
		return nil
	})
}

// push brings a revision to the group, and fails unless the command ends with code.
func (s *supervised) push(code int, config string, flags ...string) {
	s.t.Helper()
	file := s.write("pushed.json", config)
	stdout, stderr, got := s.cli(append([]string{"config", "push", "--group", "edge", file}, flags...)...)
	if got != code {
		s.t.Errorf("config push %v: exit code %d, want %d\n%s%s", flags, got, code, stdout, stderr)
	}
}

// order gives any other command, which must work.
func (s *supervised) order(args ...string) {
	s.t.Helper()
	if stdout, stderr, code := s.cli(args...); code != 0 {
		s.t.Errorf("%v: exit code %d\n%s%s", args, code, stdout, stderr)
	}
}

// reached waits until a node runs what the last rollout brings, and returns that.
func (s *supervised) reached() api.Rollout {
	s.t.Helper()
	var last api.Rollout
	testkit.WaitFor(s.t, "a node runs the new revision", func() error {
		all, err := s.client.Rollouts(s.t.Context())
		if err != nil || len(all) == 0 {
			return fmt.Errorf("rollouts: %d, %w", len(all), err)
		}
		last = all[len(all)-1]
		if len(last.Confirmed) == 0 {
			return fmt.Errorf("%s: %s", last.ID, last.State)
		}
		return nil
	})
	return last
}

// supervisedEvent is something that happens to the cluster under load.
type supervisedEvent struct {
	name  string
	short bool // part of a reduced run, too
	// broken says that the new revision itself answers with 500: these are no losses.
	broken bool
	// do returns when the event is over. What began before killed may be lost.
	do func() (killed time.Time)
}

// events are those that were measured with a stock KrakenD. carry waits for the requests
// that the clients send in a time.
func (s *supervised) events(carry func(time.Duration)) []supervisedEvent {
	t, first := s.t, s.nodes[0]
	none := time.Time{}
	const noticed = 5 * time.Second // after which somebody acts
	pushes := func(code int, config func() string, flags ...string) func() time.Time {
		return func() time.Time { s.push(code, config(), flags...); return none }
	}
	good := func() string { return s.config(s.backend) }
	dead := func() string { return s.config(s.dead) }
	return []supervisedEvent{
		{"the first revision, to all", true, false, pushes(0, good, "--rollout=all")},
		{"a good revision, in steps", false, false, pushes(0, good, "--rollout=steps", "--steps", "1/0s,100%/0s")},
		{"a good revision, in steps with gates", false, false, pushes(0, good, "--rollout=steps", "--steps", "1/10s,100%/10s")},
		{"a file that the check refuses, to all", true, false, pushes(4, func() string { return good()[1:] }, "--rollout=all")},
		{"a file that ends the program at its start, in steps", false, false, pushes(4, s.conflicting, "--rollout=steps", "--steps", "1/0s,100%/0s")},
		{"the same, to all, and nobody does anything for 35 s", false, false, func() time.Time {
			s.push(4, s.conflicting(), "--rollout=all")
			carry(35 * time.Second) // a node that tries again does so after 30 s
			return none
		}},
		{"a dead backend, to all, then a rollback", false, true, func() time.Time {
			s.push(0, dead(), "--rollout=all", "--no-wait")
			s.reached()
			carry(noticed)
			s.order("rollback", "--group", "edge")
			return none
		}},
		{"a dead backend, in steps without telemetry, then an abort", false, true, func() time.Time {
			s.push(0, silent(dead()), "--rollout=steps", "--steps", "1/1m,100%/1m", "--no-wait")
			r := s.reached()
			carry(noticed)
			s.order("rollout", "abort", r.ID)
			testkit.WaitFor(t, "the rollout is aborted", func() error {
				r, err := s.client.Rollout(t.Context(), r.ID)
				if err == nil && r.State != api.RolloutAborted {
					err = fmt.Errorf("it is %s: %s", r.State, r.Reason)
				}
				return err
			})
			return none
		}},
		{"a dead backend, in steps with gates", false, true, pushes(4, dead, "--rollout=steps", "--steps", "1/1m,100%/1m")},
		{"restart of the group", false, false, func() time.Time { s.order("restart", "--group", "edge"); return none }},
		{"drain and undrain of a node", true, false, func() time.Time {
			s.order("drain", first.name)
			s.haproxy.waitUp(t, s.nodes[1:]...)
			s.order("undrain", first.name)
			return none
		}},
		{"kill -9 of a program", true, false, func() time.Time {
			pid, err := s.pid(first)
			if err == nil {
				err = syscall.Kill(pid, syscall.SIGKILL)
			}
			if err != nil {
				t.Fatalf("kill the program of %s: %v", first.name, err)
			}
			s.ended(pid)
			gone := time.Now()
			testkit.WaitFor(t, "another one runs", func() error { _, err := s.pid(first); return err })
			return gone
		}},
		{"kill -9 of an agent, a new one 2 s later", true, false, func() time.Time {
			if err := first.cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			s.ended(first.cmd.Process.Pid) // its output is open: the program lives
			carry(2 * time.Second)         // without an agent
			s.supervise(first)
			testkit.WaitFor(t, "the new agent has taken over", func() error {
				return exec.Command(filepath.Join(bin, "binnacle-gateway"), "status", "--state-dir", filepath.Join(s.dir, first.name)).Run()
			})
			return none
		}},
		{"SIGTERM of an agent, started again", true, false, func() time.Time {
			if err := first.cmd.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			s.ended(first.cmd.Process.Pid)
			s.supervise(first)
			return none
		}},
		{"kill -9 of the manager, back after 8 s", false, false, func() time.Time {
			s.manager.kill(t)
			carry(8 * time.Second) // without a manager
			s.runManager()
			return none
		}},
	}
}

// TestLoadSupervised brings programs that cannot reload through changes, restarts,
// drains and deaths behind HAProxy, under clients that send nothing twice.
func TestLoadSupervised(t *testing.T) {
	testkit.Parallel(t)
	nodes, clients, rate, total := 2, 20, 60, 0
	full := testkit.FullLoad()
	if full {
		nodes, clients, rate, total = 5, 200, 300, 100_000
	}
	s, front := startSupervised(t, nodes)
	load := startStrictLoad(front, clients, rate)
	defer load.stop()
	carry := func(d time.Duration) {
		want := load.count() + rate*int(d.Seconds())
		testkit.WaitFor(testkit.Within(t, d+testkit.Timeout), "more requests", func() bool { return load.count() >= want })
	}
	sent, lost := 0, 0
	for _, e := range append(s.events(carry), supervisedEvent{name: "nothing", short: true, do: func() time.Time {
		carry(max(2*time.Second, time.Duration((total-sent)/rate+1)*time.Second))
		return time.Time{}
	}}) {
		if !full && !e.short {
			continue
		}
		began := time.Now()
		killed := e.do()
		carry(3 * time.Second) // in which HAProxy notices
		s.haproxy.waitUp(t, s.nodes...)
		calls := load.take()
		refused, inFlight, failed := 0, 0, []error(nil)
		for _, c := range calls {
			var status statusError
			switch {
			case c.err == nil:
			case e.broken && errors.As(c.err, &status) && status == http.StatusInternalServerError:
				refused++
			case c.began.Before(killed):
				inFlight++
			default:
				failed = append(failed, fmt.Errorf("%v after the beginning, for %v: %w", c.began.Sub(began), c.ended.Sub(c.began), c.err))
			}
		}
		sent, lost = sent+len(calls), lost+len(failed)
		t.Logf("%-62s %4.0f s %6d requests, %d lost, %d cut off by the kill, %d answered 500 for the dead backend", e.name, time.Since(began).Seconds(), len(calls), len(failed), inFlight, refused)
		if len(failed) > 0 {
			t.Errorf("%s: %d requests are lost: %v", e.name, len(failed), errors.Join(failed[:min(len(failed), 5)]...))
		}
	}
	t.Logf("%d nodes, %d clients: %d requests, %d lost", nodes, clients, sent, lost)
}
