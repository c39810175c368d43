// Package process starts, watches and stops a gateway process: our own worker or another
// program, started by this agent or by an earlier one. The caller provides a Conductor,
// which controls the process while it runs.
package process

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
	"github.com/binnacle-project/binnacle/gateway/control"
)

// Conductor controls a running gateway process. A worker is controlled through its
// socket, and other programs through files and signals.
type Conductor interface {
	// Apply switches to a configuration. It returns a *control.Error with CodeRestart if
	// that needs a new process, and control.ErrClosed if the process has ended. After any
	// other error the previous configuration keeps serving.
	Apply(ctx context.Context, ref api.RevisionRef, effective []byte) error
	// Probe checks the health of the process.
	Probe(ctx context.Context) error
	Drain(ctx context.Context, on bool) error
	// Quiet returns how long a draining process has had no requests.
	Quiet(ctx context.Context) (time.Duration, error)
	SetInterval(ctx context.Context, d time.Duration) error
	// SetLimit sets a rate limit in requests per second. nil removes it.
	SetLimit(ctx context.Context, rate *float64) error
	// AskToStop begins a graceful shutdown that takes at most limit.
	AskToStop(ctx context.Context, limit time.Duration) error
	// Release frees the Conductor's resources and leaves the process running.
	Release()
}

// Process is a gateway process.
type Process struct {
	Conductor
	// Instance distinguishes it from the node's other processes in telemetry.
	Instance string
	PID      int
	Started  time.Time
	Relay    *relay.Port // nil for one left behind that sends elsewhere

	group    bool      // it leads a process group of its own
	cmd      *exec.Cmd // nil for one left behind
	stopping atomic.Bool
	exited   chan struct{}
	cause    error
}

// New returns a process that is to be started.
func New() *Process {
	return &Process{Instance: strings.ToLower(rand.Text()[:12]), exited: make(chan struct{}), Started: time.Now()}
}

// LeftBehind returns a process that an earlier agent started. The caller must watch it
// and call Ended.
func LeftBehind(pid int, instance string, started time.Time, leadsGroup bool) *Process {
	return &Process{Instance: instance, PID: pid, Started: started, group: leadsGroup, exited: make(chan struct{})}
}

// Ended records the end of a process left behind.
func (p *Process) Ended(cause error) {
	p.cause = cause
	close(p.exited)
}

// Exited is closed when the process has ended.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Cause says why the process ended, nil for a clean end. It is known once
// Exited is closed.
func (p *Process) Cause() error { return p.cause }

// Gone reports whether the process has ended.
func (p *Process) Gone() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// Running reports whether this agent has started the process.
func (p *Process) Running() bool { return p.cmd != nil }

// Start runs cmd. When it exits, ended turns the error of Wait into the cause and
// cleans up.
func (p *Process) Start(cmd *exec.Cmd, dieWithParent bool, ended func(err error) (cause error)) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	if dieWithParent {
		endWithParent(cmd.SysProcAttr)
	}
	p.group = cmd.SysProcAttr.Setpgid
	started := make(chan error, 1)
	go func() {
		if dieWithParent {
			// The signal comes when the starting thread ends, not the process:
			// this thread stays for as long as the child does.
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
		}
		err := cmd.Start()
		if err == nil {
			p.cmd, p.PID = cmd, cmd.Process.Pid
		}
		started <- err
		if err != nil {
			return
		}
		p.cause = ended(cmd.Wait())
		close(p.exited)
	}()
	return <-started
}

// Stopping reports whether the process was asked to stop.
func (p *Process) Stopping() bool { return p.stopping.Load() }

// Stop lets the process finish what is in flight, for at most limit, and ends
// it by force if it does not end by itself. It returns when it has ended.
func (p *Process) Stop(limit time.Duration) error {
	p.stopping.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	err := p.AskToStop(ctx, limit)
	cancel()
	if err != nil && !errors.Is(err, control.ErrClosed) {
		err = fmt.Errorf("ask worker %d to stop: %w", p.PID, err)
	} else {
		err = nil
	}
	// Draining takes at most limit, the last export some seconds more.
	t := time.NewTimer(limit + 6*time.Second)
	defer t.Stop()
	select {
	case <-p.exited:
		return nil
	case <-t.C:
	}
	p.Kill()
	if p.cmd != nil {
		<-p.exited
	}
	return errors.Join(err, fmt.Errorf("worker %d did not exit within %v and was killed", p.PID, limit+6*time.Second))
}

// Kill ends the process at once, and all of its group if it leads one.
func (p *Process) Kill() {
	switch {
	case p.group && p.PID > 1:
		syscall.Kill(-p.PID, syscall.SIGKILL)
	case p.cmd != nil:
		p.cmd.Process.Kill()
	case p.PID > 0:
		syscall.Kill(p.PID, syscall.SIGKILL)
	}
}

// ClearGroup kills the rest of the process's group, such as children that still hold its
// port.
func (p *Process) ClearGroup() {
	if p.group && p.PID > 1 {
		syscall.Kill(-p.PID, syscall.SIGKILL) // mostly ESRCH: there is nothing
	}
}

// StartTime returns the start time of a process, which detects a reused pid. It returns
// an error for a zombie.
func StartTime(pid int) (string, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return "", err
	}
	// The name, in parentheses, may hold anything.
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) < 20 || fields[0] == "Z" {
		return "", fmt.Errorf("process %d has exited", pid)
	}
	return fields[19], nil
}
