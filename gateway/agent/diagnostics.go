package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/counts/topclients"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// collectInterval is how often a process is asked for its diagnostics. A process that
	// ends loses those since the last time.
	collectInterval = time.Second
	// diagnosticsInterval is how often the manager gets them, if there are any.
	diagnosticsInterval = 10 * time.Second
	// keptClients is the length of a ranking in the agent. It sends as many as the manager
	// asks for, but at least minSentClients.
	keptClients, minSentClients = 512, 32
)

// diagnostics gathers the log lines and top clients of the node's processes for the
// manager. It is safe for concurrent use.
type diagnostics struct {
	redactor *redactor
	own      *nodelog.Capture

	mu                sync.Mutex // guards what follows
	log               nodelog.Buffer
	sent              []api.LogLine // as the manager has them
	busiest, rejected api.ClientRanking
	wantedClients     int // by the manager
}

func newDiagnostics(r *redactor) *diagnostics {
	return &diagnostics{redactor: r, own: nodelog.NewCapture(nodelog.Agent), wantedClients: keptClients}
}

// add takes what a process has gathered, and masks its lines.
func (d *diagnostics) add(from api.Diagnostics) {
	for i := range from.Logs {
		from.Logs[i].Message = d.redactor.masker().Text(from.Logs[i].Message)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log.Fold(from.Logs)
	if from.Busiest.Total > 0 {
		d.busiest = topclients.Merge(keptClients, d.busiest, from.Busiest)
	}
	if from.Rejected.Total > 0 {
		d.rejected = topclients.Merge(keptClients, d.rejected, from.Rejected)
	}
}

// follow collects from a process until its connection ends.
func (d *diagnostics) follow(c *control.Client) {
	tick := time.NewTicker(collectInterval)
	defer tick.Stop()
	for {
		select {
		case <-c.Gone():
			return
		case <-tick.C:
		}
		var from api.Diagnostics
		if c.Call(context.Background(), control.MethodDiagnostics, nil, &from) != nil {
			return
		}
		d.add(from)
	}
}

// followOutput collects from the process that copies a program's output, until the program
// has ended. That process opens its socket shortly after it starts.
func (d *diagnostics) followOutput(dir string, p *process.Process) {
	for {
		select {
		case <-p.Exited():
			return
		case <-time.After(collectInterval):
		}
		if c, err := control.Dial(context.Background(), dir, control.OutputSocket(p.Instance)); err == nil {
			defer c.Close()
			d.follow(c)
			return
		}
	}
}

// resend has all lines sent again, because the manager may be a new one.
func (d *diagnostics) resend() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sent = nil
}

// send passes what is new to post. Lines are repeated after a failure. Rankings are not,
// because the manager may have counted them.
func (d *diagnostics) send(post func(api.Diagnostics) (api.DiagnosticsReceipt, error)) error {
	d.add(api.Diagnostics{Logs: d.own.Take()})
	out := d.take()
	if len(out.Logs) == 0 && out.Busiest.Total == 0 && out.Rejected.Total == 0 {
		return nil
	}
	receipt, err := post(out)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.wantedClients = receipt.Clients
		return nil
	}
	d.sent = nil
	return err
}

// take returns what the manager lacks, and assumes that it will arrive.
func (d *diagnostics) take() api.Diagnostics {
	d.mu.Lock()
	defer d.mu.Unlock()
	limit := max(d.wantedClients, minSentClients)
	out := api.Diagnostics{Busiest: topclients.Merge(limit, d.busiest), Rejected: topclients.Merge(limit, d.rejected)}
	d.busiest, d.rejected = api.ClientRanking{}, api.ClientRanking{}
	out.Logs = slices.DeleteFunc(d.log.Lines(), func(l api.LogLine) bool { return slices.Contains(d.sent, l) })
	d.sent = d.log.Lines()
	return out
}

// sendDiagnostics sends until ctx ends. The first pause is random, to spread the nodes.
func (a *Agent) sendDiagnostics(ctx context.Context) {
	for pause := rand.N(diagnosticsInterval); sleep.For(ctx, pause) == nil; pause = diagnosticsInterval {
		a.sendDiagnosticsOnce(ctx, diagnosticsInterval)
	}
}

// sendDiagnosticsOnce logs a failure only for debugging: polls and reports warn of it already.
// It bypasses the link, so that a failure never moves the node to another manager.
func (a *Agent) sendDiagnosticsOnce(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := a.diagnostics.send(func(d api.Diagnostics) (api.DiagnosticsReceipt, error) {
		id := a.identity.Load()
		if id == nil {
			return api.DiagnosticsReceipt{}, errors.New("the node is not enrolled")
		}
		return a.managers.clientOf(a.managers.current().addr).PostDiagnostics(ctx, id.NodeID, d)
	})
	if err != nil {
		a.log.Debug("could not send log lines and top clients", "err", err)
	}
}
