// Package peak reads the most memory that a process has had, for tests and benchmarks. It needs Linux.
package peak

import (
	"os/exec"
	"time"

	"github.com/prometheus/procfs"
)

// Of returns the peak of a running process in bytes, or 0 if it has ended. It leaves out the pages of files, such as
// the program, because a container drops those before it reaches its limit. That includes files on a tmpfs.
func Of(pid int) int64 {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0
	}
	status, _ := p.NewStatus() // It is zero after an error.
	return int64(status.VmHWM - status.RssFile - status.RssShmem)
}

// Run runs a command, and returns its peak as of a moment before its end. The figure that Linux reports after the
// end is of no use, because it begins with the memory of the parent.
func Run(cmd *exec.Cmd) (bytes int64, _ error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			return bytes, err
		case <-time.After(2 * time.Millisecond):
			bytes = max(bytes, Of(cmd.Process.Pid))
		}
	}
}
