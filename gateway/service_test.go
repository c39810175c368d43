//go:build e2e

package gateway

import (
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// notifySocket listens as a service manager does.
func notifySocket(t *testing.T) (path string, next func() string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return path, func() string {
		t.Helper()
		b := make([]byte, 1024)
		c.SetReadDeadline(time.Now().Add(testkit.Timeout))
		n, err := c.Read(b)
		for err == nil && strings.HasPrefix(string(b[:n]), "FDSTORE") { // package systemd tests these
			n, err = c.Read(b)
		}
		if err != nil {
			t.Fatalf("no notification came: %v", err)
		}
		return string(b[:n])
	}
}

// TestNotify starts both kinds of gateway as systemd does, and looks at what
// they tell it over a life.
func TestNotify(t *testing.T) {
	for _, kind := range []string{"standalone", "member"} {
		t.Run(kind, func(t *testing.T) {
			s := newSite(t)
			block := ""
			if kind == "member" {
				block = s.lonely()
			}
			s.write("one", block)
			path, next := notifySocket(t)
			p := startProc(t, s.file, "NOTIFY_SOCKET="+path)
			want := func(prefix string) {
				t.Helper()
				if got := next(); !strings.HasPrefix(got, prefix) {
					t.Errorf("notification: got %q; want %s", got, prefix)
				}
			}
			want("READY=1")
			if got, err := s.get(); err != nil || got != "/one" {
				t.Errorf("when it is ready: got %q, %v", got, err)
			}
			s.write("two", block)
			p.cmd.Process.Signal(syscall.SIGHUP)
			want("RELOADING=1\n")
			want("READY=1")
			if got, err := s.get(); err != nil || got != "/two" {
				t.Errorf("when it has reloaded: got %q, %v", got, err)
			}
			p.cmd.Process.Signal(syscall.SIGTERM)
			want("STOPPING=1")
			if err := p.wait(); err != nil {
				t.Errorf("end: %v", err)
			}
		})
	}
}

// TestReapOrphans makes this process the reaper of its descendants, as process
// 1 of a container is.
func TestReapOrphans(t *testing.T) {
	const setChildSubreaper = 36 // PR_SET_CHILD_SUBREAPER
	if _, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, setChildSubreaper, 1, 0); errno != 0 {
		t.Skipf("this process cannot be a reaper: %v", errno)
	}
	defer syscall.RawSyscall(syscall.SYS_PRCTL, setChildSubreaper, 0, 0)

	// The child leaves an orphan, which ends when its input does.
	child := exec.Command("/bin/sh", "-c", "exec 3<&0; cat <&3 & exit 3")
	input, err := child.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the child to end", func() bool { return deadChildren()[child.Process.Pid] != "" })
	input.Close()
	testkit.WaitFor(t, "the orphan to end", func() bool { return len(deadChildren()) >= 2 })

	synctest.Test(t, func(t *testing.T) {
		go reapOrphans(t.Context(), reapEvery)
		testkit.Step(reapEvery * 3 / 2) // the reaper has seen both once
		err := child.Wait()
		if child.ProcessState.ExitCode() != 3 {
			t.Errorf("the child: got %v; want exit status 3", err)
		}
		testkit.Step(reapEvery)
		if left := deadChildren(); len(left) > 0 {
			t.Errorf("orphans were left: %v", left)
		}
	})
}
