// Package child starts and stops the programs that a benchmark measures. Package usage measures them.
package child

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// A Cmd is a running program. It ends with the benchmark at the latest.
type Cmd struct {
	*exec.Cmd
	done chan struct{}
}

// Start runs cmd with its output in the file log, and waits until ready succeeds.
func Start(ctx context.Context, cmd *exec.Cmd, log string, ready func() error) (*Cmd, error) {
	out, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	c := &Cmd{cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(c.done)
	}()
	for err := ready(); err != nil; err = ready() {
		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-ctx.Done():
			c.Stop(0)
		case <-c.done:
		}
		output, _ := os.ReadFile(log) // only for the message
		return nil, fmt.Errorf("%s did not get ready (%v): %w\n%s", cmd.Path, cmd.ProcessState, err, output[max(0, len(output)-2000):])
	}
	return c, nil
}

// Stop asks the program to end. After some patience, it kills it and its children.
func (c *Cmd) Stop(patience time.Duration) {
	_ = c.Process.Signal(syscall.SIGTERM) // it may have ended
	select {
	case <-c.done:
	case <-time.After(patience):
		_ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL)
		<-c.done
	}
}
