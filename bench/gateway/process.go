package main

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/pprof"

	"github.com/binnacle-project/binnacle/bench/internal/usage"
)

// order is what the benchmark writes to a process. Each is answered by a report.
type order int

const (
	orderReport order = iota
	orderStartProfile
	orderStopProfile
)

// report is what a process says of itself.
type report struct {
	Addrs              string // separated by commas
	Connections, HTTP2 int64  // that the backend accepted; requests that came by it
	Profile            []byte // after orderStopProfile
}

// obey answers orders until standard input ends, which it also does when the
// benchmark is killed.
func obey(addrs string, seen *counters) error {
	orders, reports := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var profile bytes.Buffer
	for orders.More() {
		var o order
		if err := orders.Decode(&o); err != nil {
			return err
		}
		r := report{Addrs: addrs, Connections: seen.connections.Load(), HTTP2: seen.http2.Load()}
		switch o {
		case orderStartProfile:
			profile.Reset()
			if err := pprof.StartCPUProfile(&profile); err != nil {
				return err
			}
		case orderStopProfile:
			pprof.StopCPUProfile()
			r.Profile = profile.Bytes()
		}
		if err := reports.Encode(r); err != nil {
			return err
		}
	}
	return nil
}

// process is this program in a role, or another program.
type process struct {
	role, addrs string
	file        string // the configuration of another program
	cmd         *exec.Cmd
	tls         *tls.Config    // of its clients; nil without TLS
	orders      io.WriteCloser // nil for another program
	reports     *json.Decoder
}

func start(role, backend string) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &process{role: role, cmd: exec.Command(self, "-role", role, "-backend", backend)}
	p.cmd.Env = append([]string{"GOGC=400"}, os.Environ()...) // as gateways run, unless it is set
	p.cmd.Stderr = os.Stderr
	if p.orders, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.reports = json.NewDecoder(out)
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	r, err := p.ask(orderReport)
	if err != nil {
		p.stop()
		return nil, err
	}
	p.addrs = r.Addrs
	return p, nil
}

func (p *process) stop() {
	p.orders.Close()
	_ = p.cmd.Wait() // it has printed its own error
}

func (p *process) ask(o order) (r report, err error) {
	if err = json.NewEncoder(p.orders).Encode(o); err == nil {
		err = p.reports.Decode(&r)
	}
	if err != nil {
		return r, fmt.Errorf("ask the process %q: %w", p.role, err)
	}
	return r, nil
}

// during returns by how much the figures of the process grow while work runs.
func (p *process) during(work func() error) (report, error) {
	before, err := p.ask(orderReport)
	if err != nil {
		return report{}, err
	}
	if err := work(); err != nil {
		return report{}, err
	}
	after, err := p.ask(orderReport)
	return report{Connections: after.Connections - before.Connections, HTTP2: after.HTTP2 - before.HTTP2}, err
}

// peakMiB returns the most memory that the process has had resident.
func (p *process) peakMiB() (float64, error) {
	u, err := usage.Of(p.cmd.Process.Pid)
	return float64(u.Peak) / (1 << 20), err
}

// proportionalMiB returns the PSS of the process and its children.
func (p *process) proportionalMiB() (float64, error) {
	size, err := usage.Proportional(p.cmd.Process.Pid)
	return float64(size) / (1 << 20), err
}
