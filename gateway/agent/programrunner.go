package agent

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/agent/program"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// maxUnhealthy is the number of consecutive failed probes, one a second, after which a
// program is killed.
const maxUnhealthy = 10

// programRunner runs a third-party program. It has one process at a time, which opens
// its own port and reads its configuration from a file.
type programRunner struct {
	program      *program.Program
	allow        krakendfile.AllowList
	redactor     *redactor
	diagnostics  *diagnostics
	dir          string // the state folder
	drainTimeout time.Duration
	log          *slog.Logger
}

func (r *programRunner) takeOver(context.Context, []byte) (inherited *process.Process, replace []*process.Process, err error) {
	if inherited = r.program.LeftBehind(); inherited != nil {
		go r.diagnostics.followOutput(r.dir, inherited)
	}
	return inherited, nil, nil
}

// prepare fills in the references of a revision; the own file stays as it is.
func (r *programRunner) prepare(_ []byte, c config) (*prepared, error) {
	if c.ref.Number == 0 {
		return &prepared{config: c, effective: c.raw}, nil
	}
	if name := engine.ExclusiveCheck(c.raw); name != "" {
		return nil, fmt.Errorf("a supervised KrakenD would ignore %s and leave its endpoints open; serve this group with `binnacle-gateway run`", name)
	}
	effective, _, err := r.redactor.resolve(c.raw, r.allow, r.program.Fill)
	if err != nil {
		return nil, err
	}
	return &prepared{config: c, effective: effective}, nil
}

func (r *programRunner) check(ctx context.Context, next *prepared) error {
	return r.program.Check(ctx, next.effective)
}

func (r *programRunner) launch(_ context.Context, next, current *prepared, old *process.Process, _ orders) (*process.Process, func(bool), error) {
	finish := func(serves bool) {
		if serves || current == nil || current.unavailable || current.ref == next.ref {
			return
		}
		if err := r.program.PutBack(current.effective); err != nil {
			r.log.Error("could not restore the previous configuration", "err", err)
		}
	}
	p, err := r.program.Launch(next.effective, old, r.drainTimeout)
	if err != nil {
		finish(false)
		return nil, nil, err
	}
	go r.diagnostics.followOutput(r.dir, p)
	return p, finish, nil
}

func (r *programRunner) reread(current *prepared) ([]byte, bool, error) {
	b, changed, err := r.program.Reread(current.effective)
	if err == nil && !changed {
		err = errUnchanged
	}
	return b, false, err
}

func (r *programRunner) saveOwn(own []byte) {
	if err := r.program.KeepOwn(own); err != nil {
		r.log.Error("could not save a copy of the node's own file", "err", err)
	}
}

func (r *programRunner) outdated(time.Time) bool { return false }

func (r *programRunner) sideBySide() bool { return false }

func (r *programRunner) restarts() bool { return r.program.Reload == "" }

func (r *programRunner) failureThreshold() int { return maxUnhealthy }

func (r *programRunner) shutdownWait(*prepared) time.Duration { return 0 }

func (r *programRunner) port() int { return r.program.Port() }

// closePort does nothing, because the program owns its port.
func (r *programRunner) closePort() {}

func (r *programRunner) close() { r.program.Close() }
