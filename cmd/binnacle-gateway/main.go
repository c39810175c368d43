// Command binnacle-gateway is the gateway, standalone or as a node of a
// cluster, as the @cluster block of its file says. It holds flags, signals and
// output only; package gateway does the work.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	_ "time/tzdata" // the image has no time zones

	"github.com/VictoriaMetrics/metrics"
	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	_ "github.com/binnacle-project/binnacle/cmd/internal/startlog"
	"github.com/binnacle-project/binnacle/cmd/internal/trying"
	"github.com/binnacle-project/binnacle/cmd/internal/version"
	"github.com/binnacle-project/binnacle/gateway"
	"github.com/binnacle-project/binnacle/gateway/agent"
	"github.com/binnacle-project/binnacle/gateway/worker"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Exit codes.
const (
	exitFailed = 1 // the command could not do its work; check found faults
	exitUsage  = 2 // flags or arguments are wrong, or a file cannot be read
)

func main() {
	// A worker has signals of its own, so it comes before all else.
	if len(os.Args) > 1 && os.Args[1] == workerCommand {
		os.Exit(worker.Main())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// After the first signal the second one ends the process at once.
	context.AfterFunc(ctx, stop)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// workerCommand is what an agent starts this program with.
const workerCommand = "worker"

// usageError marks errors of flags and arguments.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// errFaults ends a check that found faults, which are printed already.
var errFaults = errors.New("the configuration is invalid")

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	if len(args) > 0 && isKrakenD(args[0]) { // KrakenD's image takes its name among the arguments
		args = args[1:]
	}
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cli.Apply(root)
	err := fileowner.Explain(root.ExecuteContext(ctx))
	var u usageError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errFaults), errors.Is(err, errAdvised):
		return exitFailed
	case errors.As(err, &u) || strings.HasPrefix(err.Error(), "unknown command"):
		fmt.Fprintf(stderr, "binnacle-gateway: %v\n", err)
		return exitUsage
	}
	var refused *krakendfile.Error
	if errors.As(err, &refused) && slices.ContainsFunc(refused.Faults, func(f api.Fault) bool { return f.Detail != "" }) {
		fmt.Fprintln(stderr, "The following error leaves out values from the file, because they may be secret. `binnacle-gateway check` shows them.")
	}
	fmt.Fprintf(stderr, "binnacle-gateway: %v\n", err)
	return exitFailed
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:           "binnacle-gateway",
		Short:         "A KrakenD-compatible API gateway, alone or as a node of a Binnacle cluster",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	root.CompletionOptions.HiddenDefaultCmd = true
	root.AddCommand(newRun(), newCheck(), newTry(), newRender(), newAudit(), newStatus(), newHealth(), newProfile(), newSupervise(), newAdopt(), newRelease())
	version.Add(root, "binnacle-gateway", noArgs)
	return root
}

// noArgs refuses arguments in the words of a usage error.
func noArgs(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageError{fmt.Errorf("unexpected argument %q", args[0])}
	}
	return nil
}

// config is the -c flag that most commands have, as krakend's users know it.
func config(cmd *cobra.Command) *string {
	return cmd.Flags().StringP("config", "c", "krakend.json", "the gateway's configuration file")
}

func newRun() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run -c FILE",
		Short: "Serve a configuration; with an @cluster block in it, as a node of a cluster",
		Long: `Run serves a configuration. With an @cluster block in it, the gateway is a node of a cluster.

If it is started as root and BINNACLE_RUN_AS is UID:GID, it changes to that user before it reads the file.
BINNACLE_DEFAULT_DRAIN_DELAY sets the delay that applies without --drain-delay and drain_delay.`,
		Args: krakendArgs,
	}
	file := config(cmd)
	dieWithParent := cmd.Flags().Bool("die-with-parent", false, "always stop the worker when this process exits (for demos and tests); otherwise the worker keeps serving after a crash")
	delay := cmd.Flags().Duration("drain-delay", agent.DefaultOptions().DrainDelay, "how long to keep serving after SIGTERM while reporting not ready, so that load balancers notice; overrides drain_delay of the @cluster block")
	labels := cmd.Flags().StringToString("label", nil, "a label of the node as `KEY=VALUE`, unless the @cluster block has this key or VALUE is empty; repeatable")
	format := cmd.Flags().String("log-format", "text", "log format: text or json")
	level := cmd.Flags().String("log-level", "info", "log level: debug, info, warn or error")
	port := cmd.Flags().IntP("port", "p", 0, "port to serve traffic on; overrides the configuration file")
	debug := cmd.Flags().CountP("debug", "d", "add the endpoint /__debug/, which logs each request and answers pong")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := logLevel(*format, *level)
		if err != nil {
			return err
		}
		hup := make(chan os.Signal, 1)
		signal.Notify(hup, syscall.SIGHUP)
		defer signal.Stop(hup)
		if !cmd.Flags().Changed("drain-delay") {
			delay = nil
		} else if *delay < 0 {
			return usageError{fmt.Errorf("--drain-delay %v: want 0 or more", *delay)}
		}
		if *port < 0 || *port > 65535 {
			return usageError{fmt.Errorf("--port %d: want a port from 1 to 65535", *port)}
		}
		defaultDelay, err := defaultDrainDelay()
		if err != nil {
			return err
		}
		if err := leaveRoot(); err != nil {
			return err
		}
		maps.DeleteFunc(*labels, func(_, value string) bool { return value == "" })
		set := metrics.NewSet()
		log, flush := openLog(cmd.ErrOrStderr(), set, *format, l)
		defer flush()
		return gateway.Run(cmd.Context(), gateway.Options{
			DrainDelay: delay, DefaultDrainDelay: defaultDelay, Overrides: gateway.Overrides{Port: *port, Debug: *debug > 0},
			ConfigFile: *file, DieWithParent: *dieWithParent, Labels: *labels,
			LogFormat: *format, LogLevel: l.String(), Reload: hup,
			Log: log, Metrics: set,
		})
	}
	return cmd
}

func newCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "check -c FILE",
		Aliases: []string{"validate"},
		Short:   "Validate a configuration and list all errors, without opening a port",
		Args:    krakendArgs,
	}
	file := config(cmd)
	format := cmd.Flags().String("format", "text", "text; json: an array of faults on stdout, [] when there are none; or report: an object with faults and warnings, like -o json")
	output := cli.AddOutput(cmd)
	revision := cmd.Flags().Bool("revision", false, "validate standard input as a revision for other machines, without resolving their files and variables")
	f := cmd.Flags()
	f.BoolP("test-gin-routes", "t", false, "accepted for compatibility; routes are always checked")
	f.StringP("indent", "i", "", "accepted for compatibility; the `TEXT` has no effect")
	strict := f.BoolP("lint", "l", false, "treat warnings, such as unknown keys, as errors; advice stays a warning. If the program is called krakend, only mistakes are errors")
	f.BoolVarP(strict, "lint-no-network", "n", false, "the same as --lint; no check uses the network")
	debug := f.CountP("debug", "d", "list the endpoints that would be served")
	verbose := f.BoolP("verbose", "v", false, "show which endpoints use the fast path, and which keys prevent the others from using it")
	examples := f.Bool("examples", false, "also run the @examples of all endpoints, with this machine's network, variables and files; with --lint, an untested one fails too")
	noLiveCalls := f.Bool("no-live-calls", false, "with --examples, call no backend; what has no given response is untested")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *examples && (*revision || *format == "json") {
			return usageError{errors.New("--examples cannot be combined with --revision or --format json; use -o json")}
		}
		if output.JSON() && *format == "text" {
			*format = "report"
		}
		if *format != "text" && *format != "json" && *format != "report" {
			return usageError{fmt.Errorf("--format %q: want text, json or report", *format)}
		}
		if *verbose && (*format != "text" || *revision) {
			return usageError{errors.New("--verbose cannot be combined with --format, --output or --revision")}
		}
		name := *file
		lenient := *strict && !*revision && isKrakenD(os.Args[0])
		var r report
		var err error
		if *revision {
			name = "standard input"
			var text []byte
			if text, err = textfile.ReadAll(cmd.InOrStdin(), "the standard input", krakendfile.MaxBytes); err == nil {
				r.Faults, r.Warnings = gateway.CheckRevision(cmd.Context(), text)
			}
		} else if lenient {
			r.Faults, r.Warnings, err = gateway.Lint(cmd.Context(), name)
		} else {
			r.Faults, r.Warnings, err = gateway.Check(cmd.Context(), name)
		}
		if err != nil {
			return usageError{err}
		}
		if *strict && !lenient {
			r.tighten()
		}
		if *debug > 0 && *format == "text" && !*revision {
			if err := list(cmd.OutOrStdout(), name); err != nil && len(r.Faults) == 0 { // faults say it better
				return usageError{err}
			}
		}
		if *verbose && len(r.Faults) == 0 {
			if err := listPaths(cmd.OutOrStdout(), name); err != nil {
				return usageError{err}
			}
		}
		if *examples && len(r.Faults) == 0 {
			if r.Examples, err = gateway.RunExamples(cmd.Context(), name, !*noLiveCalls); err != nil {
				return usageError{err}
			}
		}
		if err := r.print(cmd.OutOrStdout(), cmd.ErrOrStderr(), *format, name); err != nil {
			return err
		}
		if *examples && len(r.Faults) == 0 && *format == "text" {
			trying.PrintExamples(cmd.OutOrStdout(), r.Examples)
		}
		fails := func(e api.ExampleResult) bool {
			return e.Outcome == api.ExampleFailed || *strict && e.Outcome != api.ExamplePassed
		}
		if len(r.Faults) > 0 || slices.ContainsFunc(r.Examples, fails) {
			return errFaults
		}
		return shareRendering()
	}
	return cmd
}

// report is the result of checking a configuration.
type report struct {
	Faults   []api.Fault         `json:"faults"`
	Warnings []api.Fault         `json:"warnings"`
	Examples []api.ExampleResult `json:"examples,omitempty"`
}

// tighten turns the warnings into faults, except for advice.
func (r *report) tighten() {
	warnings := r.Warnings
	r.Warnings = nil
	for _, w := range warnings {
		if w.Stage == krakendfile.StageAdvice {
			r.Warnings = append(r.Warnings, w)
		} else {
			r.Faults = append(r.Faults, w)
		}
	}
}

func (r report) print(out, errOut io.Writer, format, name string) error {
	if format == "report" {
		return json.NewEncoder(out).Encode(r)
	}
	for _, w := range r.Warnings {
		fmt.Fprintln(errOut, "warning:", w)
	}
	if format == "json" {
		if r.Faults == nil {
			r.Faults = []api.Fault{}
		}
		return json.NewEncoder(out).Encode(r.Faults)
	}
	for _, f := range r.Faults {
		fmt.Fprintln(out, f)
	}
	if len(r.Faults) == 0 {
		isGrave := func(w api.Fault) bool { return w.Stage != krakendfile.StageAdvice }
		if slices.ContainsFunc(r.Warnings, isGrave) {
			fmt.Fprintf(out, "%s: no faults that stop the gateway, but read the warnings\n", name)
			return nil
		}
		fmt.Fprintf(out, "%s: no faults\n", name)
	}
	return nil
}

// list prints what a configuration serves, and by which backends.
func list(out io.Writer, file string) error {
	endpoints, err := gateway.Endpoints(file)
	if err != nil {
		return err
	}
	for _, e := range endpoints {
		fmt.Fprintf(out, "%s %s (%v)\n", e.Method, e.Endpoint, e.Timeout)
		for _, b := range e.Backend {
			fmt.Fprintf(out, "\t%s %s%s\n", b.Method, strings.Join(b.Host, ","), b.URLPattern)
		}
	}
	return nil
}
