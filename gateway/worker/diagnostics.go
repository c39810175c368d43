package worker

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/counts/topclients"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
)

// rankedClients is the length of the rankings that the agent gets.
const rankedClients = 256

// diagnostics gathers the worker's log lines and top clients until the agent takes them.
type diagnostics struct {
	lines             *nodelog.Capture
	busiest, rejected *topclients.Counter
}

func newDiagnostics() *diagnostics {
	return &diagnostics{nodelog.NewCapture(nodelog.Worker), topclients.NewCounter(), topclients.NewCounter()}
}

func (d *diagnostics) countClient(client netip.Addr, rejected bool) { d.countKey("", client, rejected) }

func (d *diagnostics) countKey(name string, client netip.Addr, rejected bool) {
	d.busiest.AddKey(name, client)
	if rejected {
		d.rejected.AddKey(name, client)
	}
}

func (d *diagnostics) take() api.Diagnostics {
	return api.Diagnostics{Logs: d.lines.Take(), Busiest: d.busiest.Take(rankedClients), Rejected: d.rejected.Take(rankedClients)}
}

// serveLines offers a program's lines to the agent at socket, until stop is called. If that
// cannot be opened, the output is still copied.
func serveLines(socket string, lines *nodelog.Capture) (stop func()) {
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	ln, err := control.Listen(filepath.Dir(socket), filepath.Base(socket))
	if err != nil {
		log.Warn("the program's warnings and errors will not reach the manager", "err", err)
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		err := control.Serve(ctx, ln, log, func(context.Context, string, json.RawMessage) (any, []*os.File, error) {
			return api.Diagnostics{Logs: lines.Take()}, nil, nil
		}, nil)
		if err != nil {
			log.Warn("the program's warnings and errors no longer reach the manager", "err", err)
		}
	}()
	return func() {
		cancel()
		os.Remove(socket)
	}
}
