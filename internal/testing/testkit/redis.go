package testkit

import (
	"net"
	"os/exec"
	"syscall"
	"testing"
)

// Redis is a redis-server on 127.0.0.1 that saves nothing.
type Redis struct {
	Addr string

	t    testing.TB
	args []string
	cmd  *exec.Cmd
}

// StartRedis starts a server with additional arguments, in which "PORT" stands for its port. It
// ends with the test. Without redis-server the test is skipped.
func StartRedis(t testing.TB, args ...string) *Redis {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed")
	}
	r := &Redis{Addr: FreeAddr(t), t: t}
	_, port, _ := net.SplitHostPort(r.Addr)
	r.args = []string{"--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir()}
	for _, arg := range args {
		if arg == "PORT" {
			arg = port
		}
		r.args = append(r.args, arg)
	}
	t.Cleanup(r.Kill)
	r.Start()
	return r
}

// Start starts a killed server again, empty and at the same address.
func (r *Redis) Start() {
	r.t.Helper()
	r.cmd = exec.Command("redis-server", r.args...)
	if err := r.cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	WaitFor(r.t, "Redis listens", func() bool {
		c, err := net.Dial("tcp", r.Addr)
		return err == nil && c.Close() == nil
	})
}

// Kill ends the server at once.
func (r *Redis) Kill() {
	if r.cmd.Process != nil && r.cmd.Process.Kill() == nil {
		_ = r.cmd.Wait() // reports the signal
	}
}

// Hang stops the process, so that it accepts connections and answers nothing.
func (r *Redis) Hang() { r.signal(syscall.SIGSTOP) }

// Resume ends Hang.
func (r *Redis) Resume() { r.signal(syscall.SIGCONT) }

func (r *Redis) signal(s syscall.Signal) {
	if err := r.cmd.Process.Signal(s); err != nil {
		r.t.Fatal(err)
	}
}
