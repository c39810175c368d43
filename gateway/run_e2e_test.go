//go:build e2e

package gateway

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/agent"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// gatewayProc is a gateway in a process of its own, leader of its group.
type gatewayProc struct {
	t     *testing.T
	cmd   *exec.Cmd
	ended chan struct{}
	err   error
}

func startProc(t *testing.T, file string, env ...string) *gatewayProc {
	t.Helper()
	return startProcAs(t, syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}, file, env...)
}

func startProcAs(t *testing.T, attr syscall.SysProcAttr, file string, env ...string) *gatewayProc {
	t.Helper()
	p := &gatewayProc{t: t, cmd: exec.Command(os.Args[0]), ended: make(chan struct{})}
	p.cmd.Env = append(append(os.Environ(), envRun+"="+file), env...)
	// A file rather than a pipe: a worker that outlives its agent holds it.
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.SysProcAttr = &attr
	if err := p.cmd.Start(); errors.Is(err, syscall.EPERM) && attr.Cloneflags != 0 {
		t.Skipf("this test needs the right to make namespaces, such as root has: %v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
	logs := testkit.Output(t)
	t.Cleanup(func() {
		syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		testkit.Receive(t, p.ended)
		log.Close()
		if t.Failed() {
			b, _ := os.ReadFile(log.Name())
			fmt.Fprintf(logs, "==> log of process %d:\n%s", p.cmd.Process.Pid, b)
		}
	})
	return p
}

// wait waits for the end.
func (p *gatewayProc) wait() error {
	p.t.Helper()
	testkit.Receive(p.t, p.ended)
	return p.err
}

func alive(pid int) bool { return syscall.Kill(pid, 0) == nil && !zombie(pid) }

// zombie reports whether a process has ended and waits for its parent only.
func zombie(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && strings.Contains(string(b), ") Z ")
}

func TestStandalone(t *testing.T) {
	s := newSite(t)
	s.write("one", "")
	p := startProc(t, s.file)
	s.serves("one")
	if _, err := Status(t.Context(), s.file, ""); !errors.Is(err, ErrStandalone) {
		t.Errorf("status: got %v; want ErrStandalone", err)
	}

	s.write("two", "")
	p.cmd.Process.Signal(syscall.SIGHUP)
	s.serves("two")
	if err := os.WriteFile(s.file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.cmd.Process.Signal(syscall.SIGHUP)
	s.serves("two")

	if err := Run(t.Context(), Options{ConfigFile: s.file}); err == nil {
		t.Error("a broken file: got no error")
	}
	s.write("three", "")
	if err := Run(t.Context(), Options{ConfigFile: s.file}); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("port %d", s.port)) {
		t.Errorf("a port in use: got %v; want that it names the port", err)
	}

	p.cmd.Process.Signal(syscall.SIGTERM)
	if err := p.wait(); err != nil {
		t.Errorf("end: got %v; want a clean one", err)
	}
}

// TestNextAgentTakesOver kills the agent alone, under load: the worker serves
// on, and the next agent takes over its socket and replaces it.
func TestNextAgentTakesOver(t *testing.T) {
	s := newSite(t)
	s.write("one", s.lonely())
	first := startProc(t, s.file)
	s.serves("one")
	var st agent.NodeStatus
	testkit.WaitFor(t, "the status", func() bool {
		var err error
		st, err = Status(t.Context(), s.file, "")
		return err == nil && st.Worker.Serving
	})

	done := make(chan struct{})
	var wg sync.WaitGroup
	var mu sync.Mutex
	sent, failed := 0, []error(nil)
	for range 8 {
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				_, err := s.get()
				mu.Lock()
				sent++
				if err != nil {
					failed = append(failed, err)
				}
				mu.Unlock()
			}
		})
	}
	if err := syscall.Kill(first.cmd.Process.Pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testkit.Receive(t, first.ended)
	if !alive(st.Worker.PID) {
		t.Error("the worker ended with its agent")
	}
	s.serves("one")
	s.write("two", s.lonely())
	second := startProc(t, s.file)
	s.serves("two")
	testkit.WaitFor(t, "the first worker to end", func() bool { return !alive(st.Worker.PID) })
	close(done)
	wg.Wait()
	t.Logf("%d requests over the death of an agent", sent)
	if len(failed) > 0 {
		t.Errorf("%d of %d requests failed; the first: %v", len(failed), sent, failed[0])
	}
	second.cmd.Process.Signal(syscall.SIGTERM)
	if err := second.wait(); err != nil {
		t.Errorf("end: got %v; want a clean one", err)
	}
}

func TestDieWithParent(t *testing.T) {
	s := newSite(t)
	s.write("one", s.lonely())
	p := startProc(t, s.file, envDie+"=1")
	s.serves("one")
	var st agent.NodeStatus
	testkit.WaitFor(t, "the status", func() bool {
		var err error
		st, err = Status(t.Context(), s.file, "")
		return err == nil && st.Worker.PID != 0
	})
	if err := syscall.Kill(p.cmd.Process.Pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the worker to end as well", func() bool { return !alive(st.Worker.PID) })
}

// TestSignalToTheGroup is Ctrl-C at a terminal, and what a service manager
// does: all processes of the node get the signal, and the agent still ends the
// worker in order.
func TestSignalToTheGroup(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		t.Run(sig.String(), func(t *testing.T) {
			s := newSite(t)
			s.write("one", s.lonely())
			p := startProc(t, s.file)
			s.serves("one")
			if err := syscall.Kill(-p.cmd.Process.Pid, sig); err != nil {
				t.Fatal(err)
			}
			if err := p.wait(); err != nil {
				t.Errorf("end: got %v; want a clean one", err)
			}
			if err := syscall.Kill(-p.cmd.Process.Pid, 0); !errors.Is(err, syscall.ESRCH) {
				t.Errorf("the process group after the end: got %v; want that it is empty", err)
			}
		})
	}
}

func TestTwoAgentsOneFolder(t *testing.T) {
	s := newSite(t)
	s.write("one", s.lonely())
	startProc(t, s.file)
	s.serves("one")
	s.port = testkit.FreePort(t)
	s.write("two", s.lonely())
	if err := Run(t.Context(), Options{ConfigFile: s.file}); !errors.Is(err, agent.ErrInUse) {
		t.Errorf("second agent: got %v; want ErrInUse", err)
	}
}
