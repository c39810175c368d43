package manager

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/otlp/forward"
)

// Remote is the remote engine of one signal. The zero value is none.
type Remote struct {
	// Write is the base URL of its OTLP/HTTP receiver; empty means Options.ForwardOTLP.
	Write string
	// Read is the base URL of its query API; empty reads nothing back.
	Read string
	// Engine is the dialect: prometheus or victoriametrics for metrics, jaeger or
	// tempo for traces. Empty means the first, unless metrics are written to
	// VictoriaMetrics's path.
	Engine string
	// HeadersFile holds headers for both URLs, one "Name: value" a line.
	HeadersFile string
}

const (
	engineVictoria = "victoriametrics"
	engineTempo    = "tempo"

	// The embedded stores drop data in units of these lengths.
	minMetricsRetention = 2 * time.Hour
	minTracesRetention  = time.Hour
)

func (r Remote) writeTarget() forward.Target {
	return forward.Target{URL: r.Write, HeadersFile: r.HeadersFile}
}

// readTarget returns the query API. It gets the credentials of --forward-otlp only
// if it is on the same scheme, host and port.
func (r Remote) readTarget(written forward.Target) forward.Target {
	origin := func(address string) string {
		u, err := url.Parse(address)
		if err != nil {
			return address
		}
		return u.Scheme + "://" + u.Host
	}
	if origin(r.Read) != origin(written.URL) {
		written = forward.Target{HeadersFile: r.HeadersFile}
	}
	written.URL = r.Read
	return written
}

func (o Options) forwards() bool {
	return cmp.Or(o.ForwardOTLP, o.RemoteMetrics.Write, o.RemoteTraces.Write, o.LogsWrite) != ""
}

// victoria reports whether the metrics engine is VictoriaMetrics.
func (o Options) victoria() bool {
	written, _ := o.forward().Targets()
	return o.RemoteMetrics.Engine == engineVictoria ||
		o.RemoteMetrics.Engine == "" && strings.HasSuffix(strings.TrimSuffix(written.URL, "/"), "/opentelemetry")
}

func (o Options) validateRemotes() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	metrics, traces := o.forward().Targets()
	for _, s := range []struct {
		Remote
		name, written    string
		engines          [2]string
		retention, least time.Duration
	}{
		{o.RemoteMetrics, "metrics", metrics.URL, [2]string{"prometheus", engineVictoria}, o.MetricsRetention, minMetricsRetention},
		{o.RemoteTraces, "traces", traces.URL, [2]string{"jaeger", engineTempo}, o.TracesRetention, minTracesRetention},
	} {
		if err := s.writeTarget().Validate(); err != nil {
			bad("--%s-write: %w", s.name, err)
		}
		if strings.HasSuffix(s.Write, "/v1/"+s.name) {
			bad("--%[1]s-write: remove /v1/%[1]s from the URL; the manager appends it", s.name)
		}
		if err := (forward.Target{URL: s.Read}).Validate(); err != nil {
			bad("--%s-read: %w", s.name, err)
		}
		if s.Read != "" && s.written == "" {
			bad("--%[1]s-read: no %[1]s are sent to that engine: set --%[1]s-write or --forward-otlp too", s.name)
		}
		if s.Engine != "" && s.Engine != s.engines[0] && s.Engine != s.engines[1] {
			bad("--%s-engine %q: want %s or %s", s.name, s.Engine, s.engines[0], s.engines[1])
		}
		if s.retention < s.least && (s.retention != 0 || s.Read == "") {
			bad("--%[1]s-retention %[2]v: want at least %[3]v, or 0 together with --%[1]s-read", s.name, s.retention, s.least)
		}
	}
	if err := o.forward().LogsTo.Validate(); err != nil {
		bad("--logs-write: %w", err)
	}
	if strings.HasSuffix(o.LogsWrite, "/v1/logs") {
		bad("--logs-write: remove /v1/logs from the URL; the manager appends it")
	}
	if o.RemoteTimeout <= 0 && cmp.Or(o.RemoteMetrics.Read, o.RemoteTraces.Read) != "" {
		bad("--remote-timeout %v: want more than 0", o.RemoteTimeout)
	}
	return errors.Join(errs...)
}
