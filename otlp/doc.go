// Package otlp receives OpenTelemetry metrics, traces and logs over gRPC and HTTP.
// It reads them in place (package wire), attributes them to the authenticated sender,
// and passes them to the stores. It enforces limits on size, count and memory before
// it decodes. Responses follow the OTLP specification, with partial success and with
// retryable and permanent codes.
//
// The caller supplies authentication (Identify), storage (Sink), sockets and
// certificates. The manager imports it.
package otlp
