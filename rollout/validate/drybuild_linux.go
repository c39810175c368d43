package validate

import (
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolate puts the process into its own group, which is killed as a whole, and makes it
// die with the manager. Linux treats the starting thread as the parent, so the caller
// stays on its thread until it calls done.
func isolate(cmd *exec.Cmd) (done func()) {
	runtime.LockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return runtime.UnlockOSThread
}

// limit caps the memory of a process that has just started. It uses RLIMIT_DATA, because
// Go reserves far more address space than it uses. A process that has already ended
// needs no limit.
func limit(pid int, bytes uint64) {
	data := unix.Rlimit{Cur: bytes, Max: bytes}
	_ = unix.Prlimit(pid, unix.RLIMIT_DATA, &data, nil)
	none := unix.Rlimit{}
	_ = unix.Prlimit(pid, unix.RLIMIT_CORE, &none, nil)
}
