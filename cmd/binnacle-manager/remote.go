package main

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/manager"
)

func remoteFlags(f *pflag.FlagSet, o *manager.Options) {
	m, t := &o.RemoteMetrics, &o.RemoteTraces
	f.StringVar(&m.Write, "metrics-write", "", "`URL` to send metrics to over OTLP/HTTP (/v1/metrics is appended), instead of --forward-otlp")
	f.StringVar(&m.Read, "metrics-read", "", "`URL` of the remote metrics engine's Prometheus API (/api/v1 is appended); used for data older than --metrics-retention, which may then be 0")
	f.StringVar(&m.Engine, "metrics-engine", "", "`DIALECT` of the remote metrics engine: prometheus (also Cortex, Mimir, Thanos) or victoriametrics (the default for a URL that ends in /opentelemetry)")
	f.StringVar(&m.HeadersFile, "metrics-headers-file", "", "`FILE` with headers for writing and reading metrics, one \"Name: value\" per line")
	f.StringVar(&t.Write, "traces-write", "", "`URL` to send spans to over OTLP/HTTP (/v1/traces is appended), instead of --forward-otlp")
	f.StringVar(&t.Read, "traces-read", "", "`URL` of the remote trace engine's query API (/api is appended); used for data older than --traces-retention, which may then be 0")
	f.StringVar(&t.Engine, "traces-engine", "", "`DIALECT` of the remote trace engine: jaeger (the default; also VictoriaTraces) or tempo")
	f.StringVar(&t.HeadersFile, "traces-headers-file", "", "`FILE` with headers for writing and reading traces, one \"Name: value\" per line")
	f.StringVar(&o.LogsWrite, "logs-write", "", "`URL` to send logs to over OTLP/HTTP (/v1/logs is appended), instead of --forward-otlp; without a destination, logs are rejected")
	f.StringVar(&o.LogsHeadersFile, "logs-headers-file", "", "`FILE` with headers for writing logs, one \"Name: value\" per line")
	f.DurationVar(&o.RemoteTimeout, "remote-timeout", o.RemoteTimeout, "timeout of a query to remote storage (`DURATION`)")
}

// liftTelemetry moves the settings of the file's telemetry block to the top.
// Nested keys are joined by dashes: metrics: {read: …} is --metrics-read.
func liftTelemetry(values map[string]any, flags *pflag.FlagSet) error {
	var lift func(path, prefix string, v any) error
	lift = func(path, prefix string, v any) error {
		block, ok := v.(map[string]any)
		if !ok && v != nil {
			return fmt.Errorf("%s is not a setting: want the name of a flag, or a block such as metrics: {write: URL, read: URL}", path)
		}
		for _, key := range slices.Sorted(maps.Keys(block)) {
			name, v := prefix+key, block[key]
			_, nested := v.(map[string]any)
			switch _, twice := values[name]; {
			case nested || v == nil || flags.Lookup(name) == nil:
				if err := lift(path+"."+key, name+"-", v); err != nil {
					return err
				}
			case twice:
				return fmt.Errorf("%s.%s and %s are the same setting: remove one of them", path, key, name)
			default:
				values[name] = v
			}
		}
		return nil
	}
	block := values["telemetry"]
	delete(values, "telemetry")
	return lift("telemetry", "", block)
}
