// Command binnacle-manager runs the manager of a cluster of API gateways. It
// holds flags, environment, configuration file and signals; the manager itself
// is package manager.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	_ "time/tzdata" // the image has no time zones

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	_ "github.com/binnacle-project/binnacle/cmd/internal/startlog"
	"github.com/binnacle-project/binnacle/cmd/internal/version"
	"github.com/binnacle-project/binnacle/internal/logs/jsonlog"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
	"github.com/binnacle-project/binnacle/manager"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "binnacle-manager: %v\n", fileowner.Explain(err))
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	root := newRoot(stderr)
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cli.Apply(root)
	return root.ExecuteContext(ctx)
}

func newRoot(stderr io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:           "binnacle-manager",
		Short:         "Manage a cluster of API gateways",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(newRun(stderr), newRestore(), newRecover())
	version.Add(root, "binnacle-manager version", cobra.NoArgs).PreRunE = func(cmd *cobra.Command, _ []string) error {
		_, err := setFlags(cmd.Flags(), "", nil, os.LookupEnv)
		return err
	}
	return root
}

func newRun(stderr io.Writer) *cobra.Command {
	o := manager.DefaultOptions()
	var configFile, logLevel, logFormat string
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run the manager",
		Long: `Run serves the web UI, the operator API, the node API, gossip and OTLP.

Each flag can also be set in the environment, as BINNACLE_ and its name in capitals with underscores
(BINNACLE_DATA_DIR), and in the YAML file of --config under its own name (data-dir: …). Flags override
the environment, which overrides the file. Durations take s, m, h, d, w and y. Sizes take units such as
MB and GB (powers of 1000), or MiB and GiB.

An empty variable for a receiver of alerts counts as unset. Any other empty variable overrides the file.
The variables for webhooks, Alertmanagers, PagerDuty and their filters take several values, separated by commas.

The first start creates the cluster key, a community license, and in --tokens-dir the files join.token,
admin.token, reader.token and otlp.token. With --credentials-dir it creates no tokens.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			empty, err := fillFlags(cmd.Flags(), configFile, os.LookupEnv)
			if err != nil {
				return err
			}
			log, err := newLogger(stderr, logLevel, logFormat)
			if err != nil {
				return err
			}
			empty.report(log)
			if o.DataDir == blankFolder || o.TokensDir == blankFolder {
				log.Warn("data-dir or tokens-dir is blank, so the folder of an earlier version stays in use; stop the manager, rename the folder and set the key", "folder", blankFolder)
			}
			o.Log, o.Flags = log, publicFlags(cmd.Flags())
			o.HoldSeatOnStop = cmd.Flags().Changed("seat-hold")
			o.Alerts.HasPageURL = cmd.Flags().Changed("alert-page-url")
			o.Alerts.HasHeartbeat = cmd.Flags().Changed("alert-heartbeat-url") || cmd.Flags().Changed("alert-heartbeat-url-file")
			manager.LimitMemory(o.Log)
			return manager.Serve(cmd.Context(), o, func(m *manager.Manager) {
				publishHealth(m, log)
				announce(cmd.OutOrStdout(), o, m)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&configFile, "config", "", "YAML `FILE` with settings, named like the flags (BINNACLE_CONFIG)")
	f.StringVar(&o.DataDir, "data-dir", o.DataDir, "`DIR` in which the manager stores its data")
	f.StringVar(&o.TokensDir, "tokens-dir", o.TokensDir, "`DIR` for the tokens created at the first start (default tokens below --data-dir)")
	f.StringSliceVar(&o.CredentialsDirs, "credentials-dir", nil, "`DIR` with declared credentials, one secret in each file, such as admin, reader and join.GROUP; changes apply without a restart; repeatable")
	f.StringVar(&o.JoinTokenFile, "join-token-file", "", "also write join.token to this `FILE`, for gateways that must not see the other tokens")
	f.StringVar(&o.ReaderTokenFile, "reader-token-file", "", "also write reader.token to this `FILE`, for example for Grafana")
	f.StringVar(&o.HTTPAddr, "http-addr", o.HTTPAddr, "`ADDR` to listen on for the web UI and the operator API")
	f.StringVar(&o.HTTPPrefix, "http-prefix", o.HTTPPrefix, "path `PREFIX` below which a proxy serves the web UI and the API, such as /binnacle")
	f.StringVar(&o.NodeAddr, "node-addr", o.NodeAddr, "`ADDR` to listen on for the node API (HTTPS with client certificates)")
	f.StringVar(&o.GossipAddr, "gossip-addr", o.GossipAddr, "`ADDR` to listen on for gossip (UDP and TCP), or off")
	f.StringVar(&o.OTLPGRPCAddr, "otlp-grpc-addr", o.OTLPGRPCAddr, "`ADDR` to listen on for OTLP over gRPC; empty disables it")
	f.StringVar(&o.OTLPHTTPAddr, "otlp-http-addr", o.OTLPHTTPAddr, "`ADDR` to listen on for OTLP over HTTP; empty disables it")
	f.BoolVar(&o.OTLPGRPCTLS, "otlp-grpc-tls", o.OTLPGRPCTLS, "require TLS for OTLP over gRPC, with the certificate of --tls-cert or --tls=auto")
	f.BoolVar(&o.OTLPHTTPTLS, "otlp-http-tls", o.OTLPHTTPTLS, "require TLS for OTLP over HTTP, with the certificate of --tls-cert or --tls=auto")
	f.StringVar(&o.Advertise, "advertise", o.Advertise, "`HOST` to advertise to nodes for gossip")
	f.StringVar(&o.License, "license", o.License, "license `FILE`, watched for changes (default: a local community license)")
	f.StringVar(&o.LicenseKeys, "license-keys", o.LicenseKeys, "`FILE` with issuer public keys; if set, only licenses from these issuers are accepted")
	f.StringVar(&o.GatewayBinary, "gateway-binary", o.GatewayBinary, "gateway executable (`FILE`) that validates configurations (default binnacle-gateway beside this program)")
	f.StringVar(&o.AnonymousRole, "anonymous-role", o.AnonymousRole, "`ROLE` of callers without a token: nobody, viewer, operator or admin (default viewer from loopback, nobody elsewhere)")
	f.DurationVar(&o.RememberLogin, "remember-login", o.RememberLogin, "`DURATION` for which a person may choose to stay logged in, at most 30d; with 0, each login ends after 12 hours")
	f.StringSliceVar(&o.TrustedProxies, "trusted-proxy", o.TrustedProxies, "IP address or `NETWORK` of a proxy in front of --http-addr, whose X-Forwarded-For header names the client; repeatable")
	f.StringVar(&o.SSO.Issuer, "oidc-issuer", o.SSO.Issuer, "`URL` of an OpenID Connect provider for single sign-on; tokens keep working")
	f.StringVar(&o.SSO.ClientID, "oidc-client-id", o.SSO.ClientID, "OpenID Connect client `ID`; the redirect URI is /login/sso/callback")
	f.StringVar(&o.SSO.ClientSecretFile, "oidc-client-secret-file", o.SSO.ClientSecretFile, "`FILE` with the OpenID Connect client secret")
	f.StringArrayVar(&o.SSO.Rules, "oidc-role", o.SSO.Rules, "maps a claim to a role, as `CLAIM=VALUE:ROLE`; repeatable, e.g. groups=platform:admin, groups=shop:operator@edge for one group of nodes, email=*@example.org:viewer for a domain")
	f.StringArrayVar(&o.SSO.Scopes, "oidc-scope", o.SSO.Scopes, "`SCOPE` to request in addition to openid; repeatable (default profile and email). Some providers need groups, or offline_access so that logins last longer than an hour")
	f.StringArrayVar(&o.SSO.Params, "oidc-param", o.SSO.Params, "an additional parameter of the authorization request, as `NAME=VALUE`; repeatable. Some providers need prompt=consent or access_type=offline to issue refresh tokens")
	f.StringVar(&o.SSO.URL, "oidc-url", o.SSO.URL, "external `URL` of this manager, if it is behind a proxy (default that of each request)")
	f.StringVar(&o.GrafanaURL, "grafana-url", o.GrafanaURL, "`URL` at which browsers reach Grafana, for a link from the web UI to the dashboards")
	f.StringVar(&o.Notice, "notice", o.Notice, "a line of `TEXT` that the web UI shows above every view; backticks mark code")
	f.BoolVar(&o.SingleUnmanagedGroup, "single-unmanaged-group", o.SingleUnmanagedGroup, "count all undeclared gateways as one group, instead of one for each service and environment")
	f.BoolVar(&o.SplitUnmanagedGroup, "split-unmanaged-group", o.SplitUnmanagedGroup, "give each service and environment its own group, if they still share one from before version 0.6.0")
	f.StringSliceVar(&o.EphemeralEnvironments, "ephemeral-environments", o.EphemeralEnvironments, "`NAMES` of environments whose unmanaged gateways may vanish without an incident, such as staging,preview-*")
	f.BoolVar(&o.TracesKeepCredentials, "traces-keep-credentials", o.TracesKeepCredentials, "do not mask headers such as Authorization, and query parameters such as access_token, in arriving spans")
	f.StringVar(&o.UserHeader, "user-header", o.UserHeader, "`NAME` of the header that carries the user in the spans of a stock KrakenD, such as a propagated claim")
	f.StringSliceVar(&o.OTLPClearTextFrom, "otlp-clear-text-from", o.OTLPClearTextFrom, "public IP address or `NETWORK` from which OTLP may bring a token without TLS, as it may from private ones and those of this machine; repeatable")
	f.BoolVar(&o.OTLPAnonymous, "otlp-anonymous", o.OTLPAnonymous, "accept OTLP without a token from any address, not only from loopback")
	f.StringVar(&o.TLSCert, "tls-cert", o.TLSCert, "PEM `FILE` with the TLS certificate for the web UI and the API")
	f.StringVar(&o.TLSKey, "tls-key", o.TLSKey, "PEM `FILE` with the private key of the TLS certificate")
	f.StringVar(&o.TLS, "tls", o.TLS, "auto serves the web UI and the API over HTTPS with a generated CA, stored in tls below --data-dir (`MODE`)")
	f.DurationVar(&o.MetricsRetention, "metrics-retention", o.MetricsRetention, "how long metrics are kept (`DURATION`)")
	f.DurationVar(&o.TrafficRetention, "traffic-retention", o.TrafficRetention, "how long the counts of traffic are kept, by hour and then by day; at least --metrics-retention (`DURATION`)")
	f.DurationVar(&o.LocalTrafficRetention, "local-traffic-retention", o.LocalTrafficRetention, "replaces --traffic-retention if --metrics-retention is 0; at least a day, and older counts are estimated from remote storage (`DURATION`)")
	f.DurationVar(&o.ConsumersRetention, "consumers-retention", o.ConsumersRetention, "how long the usage and the names of consumers are kept; 0 keeps none (`DURATION`)")
	f.DurationVar(&o.TracesRetention, "traces-retention", o.TracesRetention, "how long traces are kept (`DURATION`)")
	f.StringVar(&o.MetricsHistograms, "metrics-histograms", o.MetricsHistograms, "how histograms are stored: native, classic or both (`FORM`)")
	f.Int64Var(&o.MetricsMaxBytes, "metrics-max-bytes", o.MetricsMaxBytes, "maximum disk space for metrics; the oldest are deleted first; 0 means no limit (`BYTES`)")
	f.Int64Var(&o.TracesMaxBytes, "traces-max-bytes", o.TracesMaxBytes, "maximum disk space for traces; the oldest are deleted first; 0 means no limit (`BYTES`)")
	f.StringArrayVar(&o.TracesSample, "traces-sample", o.TracesSample, "trace sampling `RULES`; the first match applies, and without rules all traces are kept; repeat the flag or separate "+
		"rules with \";\", e.g. \"errors: status=error keep=100%; slow: duration>=1s keep=100%; rest: keep=5%\"")
	f.DurationVar(&o.TracesSampleWindow, "traces-sample-window", o.TracesSampleWindow, "`DURATION` to wait after a trace's first span before --traces-sample is applied")
	f.Int64Var(&o.TracesSampleBytes, "traces-sample-bytes", o.TracesSampleBytes, "maximum memory for spans that await a sampling decision; when it is full, the oldest are decided early (`BYTES`)")
	f.IntVar(&o.MetricsMaxSeries, "metrics-max-series", o.MetricsMaxSeries, "maximum number of series in memory; the default is lowered to fit the available memory (`N`)")
	f.IntVar(&o.MetricsMaxSeriesPerNode, "metrics-max-series-per-node", o.MetricsMaxSeriesPerNode, "maximum number of series in memory per sender (`N`)")
	f.IntVar(&o.QueryMaxSamples, "query-max-samples", o.QueryMaxSamples, "maximum number of samples that a PromQL query may hold in memory; lowered if memory is scarce (`N`)")
	f.DurationVar(&o.QueryTimeout, "query-timeout", o.QueryTimeout, "timeout of a PromQL query (`DURATION`)")
	f.IntVar(&o.QueryConcurrency, "query-concurrency", o.QueryConcurrency, "maximum number of concurrent PromQL queries, and separately of trace queries; further ones wait in a queue (`N`)")
	f.StringVar(&o.ForwardOTLP, "forward-otlp", o.ForwardOTLP, "`URL` to forward a copy of the telemetry to over OTLP/HTTP (/v1/metrics, /v1/traces or /v1/logs is appended); empty disables forwarding")
	f.StringVar(&o.ForwardSignals, "forward-otlp-signals", o.ForwardSignals, "comma-separated `SIGNALS` to forward: metrics, traces, logs")
	f.StringVar(&o.ForwardTokenFile, "forward-otlp-token-file", o.ForwardTokenFile, "`FILE` with a bearer token for --forward-otlp")
	f.StringArrayVar(&o.ForwardHeaders, "forward-otlp-header", o.ForwardHeaders, "`HEADER` to send to --forward-otlp, as \"Name: value\"; repeatable; in the environment variable, put one on each line")
	f.StringVar(&o.ForwardHeadersFile, "forward-otlp-headers-file", o.ForwardHeadersFile, "`FILE` with headers for --forward-otlp, one \"Name: value\" per line, such as X-Scope-OrgID for Mimir")
	f.Int64Var(&o.ForwardBytes, "forward-otlp-bytes", o.ForwardBytes, "maximum size of the forwarding queue on disk, shared by all signals; the oldest data is dropped first (`BYTES`)")
	remoteFlags(f, &o)
	f.Int64Var(&o.MaxRequestBytes, "otlp-max-request-bytes", o.MaxRequestBytes, "maximum size of an OTLP request, before and after decompression (`BYTES`)")
	f.IntVar(&o.MaxPolls, "max-polls", o.MaxPolls, "maximum number of open long polls from nodes, about 30 KiB each; further polls get 503 with Retry-After (`N`)")
	f.DurationVar(&o.DownAfter, "down-after", o.DownAfter, "`DURATION` after which an unreachable node is marked as down")
	f.DurationVar(&o.SeatHold, "seat-hold", o.SeatHold, "`DURATION` for which a node keeps its license seat after it goes down; if set, also after it stops in order")
	f.DurationVar(&o.LeaseLife, "lease-life", o.LeaseLife, "`DURATION` of a node's lease: how long it stays a full member without reaching a manager")
	f.DurationVar(&o.ForgetShortLivedAfter, "forget-short-lived-after", o.ForgetShortLivedAfter, "`DURATION` after which a short-lived node that left or is unreachable is forgotten; 0 means that only --forget-after applies")
	f.DurationVar(&o.ForgetAfter, "forget-after", o.ForgetAfter, "`DURATION` after which a node that is down or has left is forgotten; 0 means never")
	f.StringVar(&o.BackupDir, "backup-dir", o.BackupDir, "`DIR` for backups of control state and keys (default backups below --data-dir)")
	f.DurationVar(&o.BackupEvery, "backup-every", o.BackupEvery, "`DURATION` between backups; 0 disables scheduled backups")
	f.IntVar(&o.BackupKeep, "backup-keep", o.BackupKeep, "number of backups to keep (`N`)")
	f.StringSliceVar(&o.BackupRecipients, "backup-recipient", nil, "age public `KEY` to which \"binnacle backup --include-key\" encrypts the cluster key; repeatable")
	addAlertFlags(f, &o.Alerts)
	addHeartbeatFlags(f, &o.Heartbeat)
	f.StringVar(&o.DNSAddr, "dns-addr", o.DNSAddr, "`ADDR` to listen on for DNS discovery (UDP and TCP), e.g. 127.0.0.1:53535; empty disables it")
	f.StringVar(&o.DNSZone, "dns-zone", o.DNSZone, "`DOMAIN` to serve for DNS discovery")
	f.DurationVar(&o.DNSTTL, "dns-ttl", o.DNSTTL, "TTL of DNS responses, in whole seconds (`DURATION`)")
	groupFlags(f, &o)
	f.StringVar(&logLevel, "log-level", "info", "log `LEVEL`: debug, info, warn or error")
	f.StringVar(&logFormat, "log-format", "text", "log `FORMAT`: text or json")
	cli.AcceptUnits(f) // also for the commands that read the settings of run
	cmd.SetUsageFunc(usageByTopic)
	cli.DescribeLast(cmd)
	return cmd
}

// fillFlags sets the flags that the command line left out, from the
// environment, else from the file. An unknown key in the file is an error.
func fillFlags(flags *pflag.FlagSet, file string, env func(string) (string, bool)) (emptyVariables, error) {
	if file == "" {
		file, _ = env("BINNACLE_CONFIG")
	}
	values := map[string]any{}
	if file != "" {
		b, err := textfile.Read(file)
		if errors.Is(err, fs.ErrNotExist) {
			return emptyVariables{}, fmt.Errorf("--config %s: no such file", file)
		} else if err != nil {
			return emptyVariables{}, fmt.Errorf("--config: %w", err)
		}
		if values, err = decodeSettings(b); err != nil {
			return emptyVariables{}, fmt.Errorf("--config %s: %w", file, err)
		}
	}
	if err := liftTelemetry(values, flags); err != nil {
		return emptyVariables{}, fmt.Errorf("--config %s: %w", file, err)
	}
	for key := range values {
		if flags.Lookup(key) == nil || key == "config" || key == "help" {
			return emptyVariables{}, fmt.Errorf("--config %s: %q is not a setting: the keys must be flag names (see --help)", file, key)
		}
	}
	return setFlags(flags, file, values, env)
}

const sharedConfigUsage = "the manager's YAML `FILE`, as for run (BINNACLE_CONFIG)"

// fillSharedFlags is fillFlags for a command other than run. The file may have all settings of run.
func fillSharedFlags(cmd *cobra.Command, _ []string) error {
	all := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	all.AddFlagSet(cmd.Flags())
	all.AddFlagSet(newRun(io.Discard).Flags()) // skips the names that cmd has
	_, err := fillFlags(all, cmd.Flag("config").Value.String(), os.LookupEnv)
	return err
}

// setFlags sets the flags that the command line left out, from the environment, else from the
// values of the file.
func setFlags(flags *pflag.FlagSet, file string, values map[string]any, env func(string) (string, bool)) (emptyVariables, error) {
	var empty emptyVariables
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			return
		}
		name := "BINNACLE_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		v, isSet := env(name)
		if isSet && namesNoReceiver(f.Name, v) {
			empty.ignored = append(empty.ignored, name)
			isSet = false
		}
		if isSet && v == "" && hasValue(values[f.Name]) {
			empty.overriding = append(empty.overriding, name)
		}
		if isSet {
			f.Changed = true
			if err := setFromVariable(f, v); err != nil {
				errs = append(errs, fmt.Errorf("%s=%q: %w", name, v, err))
			}
		} else if v, ok := values[f.Name]; ok {
			f.Changed = true
			if err := setFromFile(f, v); err != nil {
				errs = append(errs, fmt.Errorf("--config %s: %s: %w", file, f.Name, err))
			}
		}
	})
	return empty, errors.Join(errs...)
}

func newLogger(w io.Writer, level, format string) (*slog.Logger, error) {
	var l slog.Level
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, level) || l.UnmarshalText([]byte(level)) != nil {
		return nil, fmt.Errorf("--log-level %q: want debug, info, warn or error", level)
	}
	opts := &slog.HandlerOptions{Level: l}
	switch format {
	case "text":
		return slog.New(slog.NewTextHandler(w, opts)), nil
	case "json":
		return slog.New(jsonlog.New(w, opts)), nil
	}
	return nil, fmt.Errorf("--log-format %q: want text or json", format)
}
