//go:build e2e

package agent

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// install puts a copy of the program from at path, as package managers do.
func install(t *testing.T, from, path string) {
	t.Helper()
	in, err := os.Open(from)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	// A child that another test forks meanwhile would hold the file open, and it could not be run.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	out, err := os.OpenFile(path+".new", os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o700)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(out, in); err != nil {
		t.Fatal(err)
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// TestWorkerUpgrade replaces the program on disk under load, first by one that
// does not run, then by one that does.
func TestWorkerUpgrade(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	n.exe = filepath.Join(t.TempDir(), "binnacle-gateway")
	install(t, exe, n.exe)
	n.write(n.file, n.mixed("own"))
	n.run()
	testkit.WaitFor(t, "a lease", func() bool { return n.agent.Status().Lease.State == "valid" })
	l := n.startTraffic(8)
	first := n.agent.Status().Worker.PID

	install(t, "/bin/false", n.exe)
	failed := n.agent.metric(`binnacle_agent_worker_upgrades_total{result="failed"}`)
	testkit.WaitFor(t, "the bad program to be given up", func() bool { return failed.Get() == 1 })
	if pid := n.agent.Status().Worker.PID; pid != first {
		t.Errorf("after a program that does not run: worker %d serves; want still %d", pid, first)
	}

	install(t, exe, n.exe)
	testkit.WaitFor(t, "a worker of the new program", func() bool {
		w := n.agent.Status().Worker
		return w.Serving && w.PID != first
	})
	testkit.WaitFor(t, "the first worker to end", func() bool { return syscall.Kill(first, 0) != nil })
	t.Logf("%d requests over a bad and a good program", l.end(t))
	if got := failed.Get(); got != 1 {
		t.Errorf("failed upgrades: got %d; want 1", got)
	}
}

// TestDrainDelay stops a node: while requests come it serves on, and says that it is
// not ready.
func TestDrainDelay(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m)
	n.delay = time.Hour // what ends it is that no request comes any more
	n.run()
	testkit.WaitFor(t, "a report", func() bool { return m.last().Serving })
	stopLoad := n.load(4)
	ended := make(chan error, 1)
	go func() { ended <- n.stop() }()
	testkit.WaitFor(t, "the health page to say so", func() bool {
		code, _ := n.status("/__health")
		return code == 503
	})
	if !m.last().Draining {
		t.Error("the manager was not told before the health page turned red")
	}
	if code, closes := n.status("/which"); code != 200 || !closes {
		t.Errorf("in the delay: got %d, Connection: close %v; want 200 and true", code, closes)
	}
	if sent, failed := stopLoad(); len(failed) > 0 {
		t.Errorf("%d of %d requests failed, the first: %v", len(failed), sent, failed[0])
	}
	if err := testkit.Receive(t, ended); err != nil {
		t.Error(err)
	}
	if _, err := n.get("/which"); err == nil {
		t.Error("the node answers after its end")
	}
}
