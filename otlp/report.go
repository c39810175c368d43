package otlp

import (
	"bytes"
	"net/netip"
)

// Refused describes an export that was refused, in whole or in part.
type Refused struct {
	Peer netip.Addr
	// UserAgent and Signal are empty if they are not known.
	UserAgent, Signal string
	// Reason is one of a few identifiers. Message may quote the sender.
	Reason, Message string
	// LosesMetrics says that data points were refused before the Sink saw them. It is false if a node was
	// turned away at admission, because its spool keeps them. Retryable says that the sender may send them again.
	LosesMetrics, Retryable bool
}

// Reasons for which no whole request is refused.
const (
	reasonPartial  = "partial"
	reasonConflict = "identity_conflict"
	reasonProtocol = "wrong_protocol"
)

// report passes a refusal to Options.Refused, unless the sender merely left.
func (r *Receiver) report(from Sender, sig signal, ref *refusal) {
	if ref.reason != gone {
		r.o.Refused(Refused{
			Peer: from.Peer.Addr(), UserAgent: from.Header("User-Agent"), Signal: string(sig), Reason: reasons[ref.reason].label, Message: ref.Error(),
			LosesMetrics: sig == metricsSignal && !ref.isSpooled, Retryable: ref.retry > 0,
		})
	}
}

// krakendAdvice has the block of the manual. Only gRPC means the same to all versions of KrakenD.
const krakendAdvice = `From 2.6 on, KrakenD works with "telemetry/opentelemetry": { "service_name": "my-gateway", "deploy_env": "production", ` +
	`"metric_reporting_period": 10, "exporters": { "otlp": [{ "name": "binnacle", "host": "MANAGER", "port": 4317 }] } }`

// wrongProtocol says what to change if the first bytes of a connection are not meant for the
// listener "http" or "grpc". No handler would ever see such a sender.
func wrongProtocol(listener string, first []byte) string {
	switch {
	case bytes.HasPrefix(first, []byte{0x16, 0x03}):
		return "it began a TLS handshake, but this port is not encrypted: turn TLS off in the exporter, or start the manager with --otlp-" + listener + "-tls. " +
			`Before KrakenD 2.10, "use_http" means HTTPS. ` + krakendAdvice
	case listener == "http" && bytes.HasPrefix(first, []byte("PRI * HTTP/2")):
		return "it sent gRPC to the port for HTTP: use the port for gRPC, usually 4317. " + krakendAdvice
	case listener == "grpc" && bytes.HasPrefix(first, []byte("POST ")):
		return "it sent HTTP to the port for gRPC: use the port for HTTP, usually 4318. " + krakendAdvice
	}
	return ""
}
