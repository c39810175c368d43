package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/bench/internal/usage"
)

const (
	connections = 8
	// patience bounds a start and a turn.
	patience = time.Minute
)

// gateway is a standalone gateway process.
type gateway struct {
	cmd       *exec.Cmd
	dir, addr string
	micros    map[string][]float64 // CPU time per request of each turn, by kind
}

func start(program string, backendPort int) (*gateway, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "bench-failures")
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "krakend.json")
	g := &gateway{cmd: exec.Command(program, "run", "-c", file), dir: dir, addr: fmt.Sprint("127.0.0.1:", ports[0]), micros: map[string][]float64{}}
	g.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err = os.WriteFile(file, fmt.Appendf(nil, configuration, ports[0], backendPort, ports[1]), 0o600); err == nil {
		err = g.cmd.Start()
	}
	if err != nil {
		os.RemoveAll(dir)
		return nil, err
	}
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		if err := g.send(kinds[0], 1); err == nil {
			return g, nil
		} else if time.Now().After(deadline) {
			g.stop()
			return nil, err
		}
	}
}

func freePorts(n int) (ports []int, err error) {
	for range n {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer ln.Close()
		ports = append(ports, ln.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

func (g *gateway) stop() {
	_ = g.cmd.Process.Kill() // it may have ended already
	_ = g.cmd.Wait()
	os.RemoveAll(g.dir)
}

// turn sends about n requests, and returns the microseconds of CPU time for each.
func (g *gateway) turn(k kind, n int) (float64, error) {
	before, err := g.cpu()
	if err != nil {
		return 0, err
	}
	each := max(1, n/connections)
	var clients errgroup.Group
	for range connections {
		clients.Go(func() error { return g.send(k, each) })
	}
	if err := clients.Wait(); err != nil {
		return 0, err
	}
	after, err := g.cpu()
	return float64((after - before).Microseconds()) / float64(each*connections), err
}

// send makes n requests on one connection.
func (g *gateway) send(k kind, n int) error {
	c, err := net.Dial("tcp", g.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	in, wire := bufio.NewReader(c), []byte("GET "+k.path+" HTTP/1.1\r\nHost: gateway\r\nUser-Agent: bench\r\n\r\n")
	for range n {
		if _, err := c.Write(wire); err != nil {
			return err
		}
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			return err
		}
		if resp.StatusCode != k.status {
			return fmt.Errorf("got %s; want %d", resp.Status, k.status)
		}
	}
	return nil
}

func (g *gateway) cpu() (time.Duration, error) {
	u, err := usage.Of(g.cmd.Process.Pid)
	return u.CPU, err
}
