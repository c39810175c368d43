package program

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
)

// conductor directs a program.
type conductor struct {
	pr       *Program
	p        *process.Process
	revision atomic.Uint64
	loaded   []byte // the configuration it runs; nil if that is not known
}

func (c *conductor) current() binnacle.Revision {
	return binnacle.Revision(c.revision.Load())
}

// Apply puts the configuration in place and makes the program read it. If the
// program then fails, Apply restores the previous configuration.
func (c *conductor) Apply(ctx context.Context, ref api.RevisionRef, effective []byte) error {
	before := c.loaded
	if before != nil && bytes.Equal(before, effective) {
		if b, _, err := c.pr.changedByHand(); err != nil || !bytes.Equal(b, effective) {
			if err := c.pr.install(effective); err != nil {
				return err
			}
		}
		c.recordApplied(ref, effective)
		return c.settle(ctx)
	}
	if c.pr.Reload == "" {
		return &control.Error{Method: control.MethodApply, Code: control.CodeRestart, Message: "there is no reload command"}
	}
	if err := c.pr.install(effective); err != nil {
		return err
	}
	err := c.reload(ctx)
	if err == nil {
		c.recordApplied(ref, effective)
		return nil
	}
	if before == nil {
		return err
	}
	rctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.pr.Settle)
	defer cancel()
	if perr := c.pr.install(before); perr != nil {
		return errors.Join(err, perr)
	}
	if !c.p.Gone() {
		if rerr := c.reload(rctx); rerr != nil {
			return errors.Join(err, fmt.Errorf("going back: %w", rerr))
		}
	}
	return err
}

// recordApplied notes what the program runs, also for the next agent.
func (c *conductor) recordApplied(ref api.RevisionRef, effective []byte) {
	c.loaded = effective
	c.revision.Store(uint64(ref.Number))
	start, err := process.StartTime(c.p.PID)
	if err != nil {
		return // it has ended, which is told elsewhere
	}
	port := c.pr.relayPort
	if c.p.Relay != nil {
		port = c.p.Relay // it was started by an agent with another one
	}
	saved := savedProgram{PID: c.p.PID, Start: start, Instance: c.p.Instance, Revision: ref.Number, SHA256: hashOf(effective),
		Relay: strings.TrimPrefix(port.URL, "http://")}
	if err := c.pr.saveJSON(fileProgram, saved); err != nil {
		c.pr.log.Warn("could not record the running program; if this agent crashes, the next one cannot take it over", "err", err)
	}
}

// reload makes the program read its file and waits until it works.
func (c *conductor) reload(ctx context.Context) error {
	if sig, ok := SignalNamed(c.pr.Reload); ok {
		if err := syscall.Kill(c.p.PID, sig); err != nil {
			return fmt.Errorf("reload: send %s to %d: %w", c.pr.Reload, c.p.PID, err)
		}
	} else if err := c.pr.shell(ctx, c.pr.Reload, "BINNACLE_CONFIG_FILE="+c.pr.file, "BINNACLE_PID="+strconv.Itoa(c.p.PID)); err != nil {
		return fmt.Errorf("reload: %w", err)
	}
	return c.settle(ctx)
}

// Drain does nothing: a stock program cannot be told to drain. The node leaves
// discovery all the same.
func (c *conductor) Drain(context.Context, bool) error { return nil }

// Quiet knows nothing: a program's requests do not pass through us.
func (c *conductor) Quiet(context.Context) (time.Duration, error) { return 0, nil }

// SetInterval does nothing: a program exports when it wants to.
func (c *conductor) SetInterval(context.Context, time.Duration) error { return nil }

// SetLimit does nothing: another program's requests do not pass through us.
func (c *conductor) SetLimit(context.Context, *float64) error { return nil }

func (c *conductor) AskToStop(context.Context, time.Duration) error {
	if err := syscall.Kill(c.p.PID, c.pr.StopSignal); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}

func (c *conductor) Release() {}
