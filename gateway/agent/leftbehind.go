package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
	"github.com/binnacle-project/binnacle/gateway/control"
)

// leftBehind finds the workers of an earlier agent that still serve, and reopens the
// ports for their telemetry. It removes the sockets of dead workers and skips those in
// known.
func leftBehind(ctx context.Context, s *stateDir, r *relay.Relay, known []*process.Process, log *slog.Logger) []*process.Process {
	paths, err := filepath.Glob(filepath.Join(s.dir, "worker-*.sock"))
	if err != nil {
		return nil
	}
	var found []*process.Process
	for _, path := range paths {
		name := filepath.Base(path)
		instance := strings.TrimSuffix(strings.TrimPrefix(name, "worker-"), ".sock")
		if slices.ContainsFunc(known, func(p *process.Process) bool { return p.Instance == instance }) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		c, err := control.Dial(ctx, s.dir, name)
		if err != nil {
			cancel()
			os.Remove(path) // nobody listens
			os.Remove(strings.TrimSuffix(path, ".sock") + ".crash")
			continue
		}
		var st control.WorkerStatus
		err = c.Call(ctx, control.MethodStatus, nil, &st)
		cancel()
		if err != nil {
			log.Warn("a previous agent's worker does not respond; ignoring it", "socket", path, "err", err)
			c.Close()
			continue
		}
		p := process.LeftBehind(st.PID, instance, st.Started, false)
		p.Conductor = workerConductor{client: c} // needs no permissions, because it only drains
		if addr, ok := strings.CutPrefix(st.Relay, "http://"); ok {
			if p.Relay, err = r.Open(addr, nil); err != nil {
				log.Warn("cannot receive telemetry from a previous agent's worker: another program uses the port", "worker_pid", p.PID, "err", err)
			}
		}
		go func() {
			<-c.Gone()
			if p.Relay != nil {
				p.Relay.Close()
			}
			p.Ended(nil)
		}()
		found = append(found, p)
	}
	return found
}

// copyListeners returns copies of the listening sockets of workers that were left behind,
// so that none of the connections waiting in them is lost.
func copyListeners(ctx context.Context, p *process.Process) ([]net.Listener, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, ok := p.Conductor.(workerConductor)
	if !ok {
		return nil, nil
	}
	files, err := c.client.CallFiles(ctx, control.MethodAdopt, nil, nil)
	var lns []net.Listener
	for _, f := range files {
		ln, lerr := net.FileListener(f)
		f.Close()
		if lerr != nil {
			err = errors.Join(err, lerr)
			continue
		}
		lns = append(lns, ln)
	}
	if err != nil {
		for _, ln := range lns {
			ln.Close()
		}
		return nil, fmt.Errorf("take over the sockets of worker %d: %w", p.PID, err)
	}
	return lns, nil
}
