package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Options say how to run a node.
type Options struct {
	// ConfigFile is the node's own file.
	ConfigFile string
	Overrides
	// DieWithParent ends the worker with this process, whatever ends it; for
	// demos and tests. Without it a worker serves on until the next agent.
	DieWithParent bool
	// DrainDelay is how long the gateway serves on after it was asked to stop
	// and has said that it is not ready; nil is what the block says, or the
	// agent's default.
	DrainDelay *time.Duration
	// DefaultDrainDelay, if not nil, replaces the agent's default.
	DefaultDrainDelay *time.Duration
	// Labels are added to those of the @cluster block, which take precedence.
	Labels map[string]string
	// WorkerCommand starts a worker; empty is this program's worker command.
	WorkerCommand []string
	// LogFormat (text or json) and LogLevel are passed on to the worker.
	LogFormat string
	LogLevel  string
	Log       *slog.Logger
	Metrics   *metrics.Set
	// Reload asks to read the own file again; nil never does.
	Reload <-chan os.Signal
}

// Run serves the node's file until ctx ends, then drains and returns. Which of
// the two gateways it is, standalone or member, only the @cluster block says.
func Run(ctx context.Context, o Options) error {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	file, err := filepath.Abs(o.ConfigFile)
	if err != nil {
		return fmt.Errorf("configuration %s: %w", o.ConfigFile, err)
	}
	o.ConfigFile = file
	raw, err := o.read(file)
	if err != nil {
		return err
	}
	logWarnings(ctx, o.Log, file)
	if syntax := krakendfile.CheckSyntax(raw); syntax != nil {
		return asChecked(ctx, file, &krakendfile.Error{Faults: []api.Fault{*syntax}})
	}
	block, err := ParseBlock(raw)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	if block == nil {
		err = runStandalone(ctx, o, raw)
	} else {
		err = runMember(ctx, o, block)
	}
	return asChecked(ctx, file, err)
}

// logWarnings logs the warnings that Check has for a file, without the values that
// they quote. Faults are reported by the start that fails.
func logWarnings(ctx context.Context, log *slog.Logger, file string) {
	_, warnings, _ := Check(ctx, file)
	for _, w := range krakendfile.Public(warnings) {
		log.Warn("the configuration has a warning", "file", file, "warning", w.String())
	}
}

// asChecked gives the reasons why a file is refused as Check does: with the lines
// of the file, not those of what was made of it.
func asChecked(ctx context.Context, file string, err error) error {
	var broken *krakendfile.Error
	if !errors.As(err, &broken) && !control.HasCode(err, control.CodeRefused) {
		return err
	}
	faults, _, checkErr := Check(context.WithoutCancel(ctx), file)
	if checkErr != nil || len(faults) == 0 { // it is another reason, or another file by now
		return err
	}
	return fmt.Errorf("%s: %w", file, &krakendfile.Error{Faults: faults})
}

// readOwn reads the node's own file, in any of the forms that configfile knows,
// as JSON.
func readOwn(path string) ([]byte, error) { return configfile.Load(path, os.Environ()) }

// runMember runs the agent of a node in a cluster.
func runMember(ctx context.Context, o Options, block *Block) error {
	ao := block.Options(o.ConfigFile)
	ao.DieWithParent, ao.WorkerCommand = o.DieWithParent, o.WorkerCommand
	ao.LogFormat, ao.LogLevel = o.LogFormat, o.LogLevel
	ao.Log, ao.Metrics, ao.ReadFile = o.Log, o.Metrics, o.read
	ao.OwnFileApplied = func(raw []byte) { publishHealth(raw, o.Log) }
	ao.Labels = map[string]string{}
	maps.Copy(ao.Labels, o.Labels)
	maps.Copy(ao.Labels, block.Labels)
	if delay := cmp.Or(o.DrainDelay, (*time.Duration)(block.DrainDelay), o.DefaultDrainDelay); delay != nil {
		ao.DrainDelay = *delay
	}
	return runAgent(ctx, ao, o.Reload)
}

// runAgent runs an agent; reload makes it read the own file again.
func runAgent(ctx context.Context, ao agent.Options, reload <-chan os.Signal) error {
	ao.Notify = notifyService
	a, err := agent.New(ao)
	if err != nil {
		return err
	}
	defer reapIfFirst(ctx)()
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			select {
			case <-reload: // a nil channel never speaks
				a.Reload()
			case <-done:
				return
			}
		}
	}()
	return a.Run(ctx)
}
