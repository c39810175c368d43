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
	f.StringVar(&m.Write, "metrics-write", "", "`URL` that gets the metrics over OTLP/HTTP (/v1/metrics is added), in place of --forward-otlp")
	f.StringVar(&m.Read, "metrics-read", "", "`URL` of that engine's Prometheus API (/api/v1 is added); it answers for what is older than --metrics-retention, which may then be 0")
	f.StringVar(&m.Engine, "metrics-engine", "", "`DIALECT` of it: prometheus (also Cortex, Mimir, Thanos) or victoriametrics (the default for a URL that ends in /opentelemetry)")
	f.StringVar(&m.HeadersFile, "metrics-headers-file", "", "`FILE` with headers for writing and reading metrics, one \"Name: value\" a line")
	f.StringVar(&t.Write, "traces-write", "", "`URL` that gets the spans over OTLP/HTTP (/v1/traces is added), in place of --forward-otlp")
	f.StringVar(&t.Read, "traces-read", "", "`URL` of that engine's query API (/api is added); it answers for what is older than --traces-retention, which may then be 0")
	f.StringVar(&t.Engine, "traces-engine", "", "`DIALECT` of it: jaeger (the default; also VictoriaTraces) or tempo")
	f.StringVar(&t.HeadersFile, "traces-headers-file", "", "`FILE` with headers for writing and reading traces, one \"Name: value\" a line")
	f.StringVar(&o.LogsWrite, "logs-write", "", "`URL` that gets the logs over OTLP/HTTP (/v1/logs is added), in place of --forward-otlp; without a destination, logs are refused")
	f.StringVar(&o.LogsHeadersFile, "logs-headers-file", "", "`FILE` with headers for writing logs, one \"Name: value\" a line")
	f.DurationVar(&o.RemoteTimeout, "remote-timeout", o.RemoteTimeout, "`DURATION` after which a query to a remote engine is ended")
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
				return fmt.Errorf("%s.%s and %s are the same setting: leave one out", path, key, name)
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
