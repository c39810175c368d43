package main

import (
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway"
	"github.com/binnacle-project/binnacle/gateway/agent/program"
)

func newSupervise() *cobra.Command {
	var o gateway.SuperviseOptions
	var group, stopSignal, format, level string
	var labels []string
	var spool int64
	var delay time.Duration
	cmd := &cobra.Command{
		Use:   "supervise [flags] -- CMD [ARGS]",
		Short: "Run another gateway as a node, and manage its configuration file and process",
		Long: `Supervise turns any gateway that reads a configuration file into a node. The agent enrolls and polls for
the revisions of its group. It validates each revision, replaces the file atomically, and reloads or
restarts the program. If the health check then fails, it restores the previous file. The program is
restarted when it exits. If a new revision crashes it repeatedly, it gets the last good one. That gives way
only to a revision that lets in the same callers. The contents of the file at the first start become the
node's local configuration.

The program gets OTEL_EXPORTER_OTLP_ENDPOINT (OTLP over HTTP, relayed to the manager) and resource
attributes in its environment. The node's group must be of format opaque: push its first revision
with ` + "`binnacle config push --group G --format opaque FILE`" + `.

    binnacle-gateway supervise --manager 10.0.0.5 --token-file join.token --group edge \
      --config-file /etc/nginx/nginx.conf --check 'nginx -t -c {}' --reload HUP --stop-signal QUIT \
      --health http://127.0.0.1:8080/healthz --advertise 10.0.0.9:8080 -- nginx -g 'daemon off;'`,
	}
	f := cmd.Flags()
	f.StringSliceVar((*[]string)(&o.Block.Manager), "manager", nil, "`HOST[:PORT]` of the manager's node API; repeat it for each manager of a group")
	f.StringVar(&o.Block.TokenFile, "token-file", "", "`FILE` with the join token")
	f.StringVar(&group, "group", "", "`GROUP` to join (default: the token's group)")
	f.StringVar(&o.Block.Name, "name", "", "the node's `NAME` (default: the host name)")
	f.StringSliceVar(&labels, "label", nil, "`KEY=VALUE`, repeatable")
	f.StringVar(&o.Block.Advertise, "advertise", "", "`HOST[:PORT]` at which clients reach the program")
	f.StringVar(&o.Block.StateDir, "state-dir", "", "`FOLDER` for the node's identity, last good configurations and telemetry spool (default /var/lib/binnacle/NAME)")
	f.StringVar(&o.Block.Gossip, "gossip", "", fmt.Sprintf("`ADDRESS` to listen on for gossip, or off (default :%d)", binnacle.PortGossip))
	f.StringVar(&o.Block.Bootstrap.Listen, "bootstrap-listen", "", "`ADDRESS` on which to serve the group's configuration to new nodes while no manager is reachable; off unless set")
	f.StringSliceVar((*[]string)(&o.Block.Bootstrap.Peers), "bootstrap-peer", nil, "`HOST:PORT` of a node to get the first configuration from while no manager is reachable; repeatable")
	f.Int64Var(&spool, "spool-bytes", 0, "maximum `BYTES` of telemetry to spool on disk while the manager is unreachable; 0 disables the spool (default 256 MiB)")
	f.StringSliceVar(&o.Block.Allow.Env, "allow-env", nil, "environment variable `NAME`s that revisions may use as ${env:NAME}; a trailing * is a wildcard")
	f.StringSliceVar(&o.Block.Allow.Files, "allow-file", nil, "`PATH`s that revisions may use as ${file:PATH}; a trailing / allows a directory")
	f.StringVar(&o.ConfigFile, "config-file", "", "the program's configuration `FILE`, which must exist")
	f.StringVar(&o.Program.Check, "check", "", "shell `COMMAND` that validates a configuration file; {} is replaced with the file's path")
	f.StringVar(&o.Program.Reload, "reload", "", "signal name (such as HUP) or shell `COMMAND` that reloads the configuration (default: restart the program)")
	f.StringVar(&o.Program.Health, "health", "", "the program's health check: http://HOST:PORT/PATH or tcp://HOST:PORT")
	f.DurationVar(&o.Program.Settle, "settle", 15*time.Second, "how long to wait for --health to succeed after a start or reload")
	f.IntVar(&o.Program.OTLPPort, "otlp-port", 0, "loopback `PORT` that receives the program's telemetry (OTLP over HTTP), available to revisions as ${relay:port} (default: a free port)")
	f.DurationVar(&delay, "drain-delay", 5*time.Second, "how long to keep serving while reporting not ready before a stop or restart, so that load balancers notice")
	f.StringVar(&stopSignal, "stop-signal", "TERM", "`SIGNAL` that stops the program gracefully")
	f.BoolVar(&o.DieWithParent, "die-with-parent", false, "always stop the program when this process exits; otherwise the program keeps running after a crash")
	f.StringVar(&format, "log-format", "text", "log format: text or json")
	f.StringVar(&level, "log-level", "info", "log level: debug, info, warn or error")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return usageError{fmt.Errorf("name the program after --, as in: supervise … -- nginx -g 'daemon off;'")}
		}
		l, err := logLevel(format, level)
		if err != nil {
			return err
		}
		sig, ok := program.SignalNamed(stopSignal)
		if !ok {
			return usageError{fmt.Errorf("--stop-signal %q: want TERM, QUIT, INT, HUP, USR1 or USR2", stopSignal)}
		}
		for _, kv := range labels {
			k, v, ok := strings.Cut(kv, "=")
			if !ok {
				return usageError{fmt.Errorf("--label %q: want KEY=VALUE", kv)}
			}
			if o.Block.Labels == nil {
				o.Block.Labels = map[string]string{}
			}
			o.Block.Labels[k] = v
		}
		if cmd.Flags().Changed("spool-bytes") {
			o.Block.SpoolBytes = &spool
		}
		if cmd.Flags().Changed("drain-delay") {
			o.Block.SetDrainDelay(delay)
		}
		hup := make(chan os.Signal, 1)
		signal.Notify(hup, syscall.SIGHUP)
		defer signal.Stop(hup)
		o.Block.Group = binnacle.Group(group)
		o.Program.Command, o.Program.StopSignal = args, sig
		o.Metrics = metrics.NewSet()
		log, flush := openLog(cmd.ErrOrStderr(), o.Metrics, format, l)
		defer flush()
		o.Reload, o.Log = hup, log
		return gateway.Supervise(cmd.Context(), o)
	}
	return cmd
}

// logLevel checks the flags of the log.
func logLevel(format, level string) (slog.Level, error) {
	var l slog.Level
	if format != "text" && format != "json" {
		return l, usageError{fmt.Errorf("--log-format %q: want text or json", format)}
	}
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return l, usageError{fmt.Errorf("--log-level %q: want debug, info, warn or error", level)}
	}
	return l, nil
}
