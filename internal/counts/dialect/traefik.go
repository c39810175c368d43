package dialect

import (
	"net/http"

	"github.com/binnacle-project/binnacle/internal/counts/conventions"
)

// traefikGRPC is the protocol with which Traefik reports gRPC calls.
const traefikGRPC = "grpc"

// traefikStatus is the Histogram.Translate of Traefik. Its attribute "code" is the HTTP status only of a plain response.
func traefikStatus(protocol string, code int) (status int, errorType string) {
	switch {
	case IsOutcomeUnknown(protocol, code):
		return http.StatusOK, "" // as HTTP carries every gRPC call that reaches its backend
	case protocol == traefikGRPC && code >= 0 && code <= int(conventions.Unauthenticated):
		return conventions.Code(code).HTTP()
	case code == 0: // Traefik has handed the connection over, as for a WebSocket, and wrote no status itself.
		return http.StatusSwitchingProtocols, ""
	}
	return code, ""
}

// IsOutcomeUnknown reports whether Traefik's attributes leave open how a request has ended. Traefik reads the
// code of a gRPC call from the response's header. It reports UNKNOWN for a healthy call whose code comes in
// unannounced trailers, and also for one whose backend it cannot reach.
func IsOutcomeUnknown(protocol string, code int) bool {
	return protocol == traefikGRPC && code == int(conventions.Unknown)
}

// ofTraefik adds the attributes that all of Traefik's histograms have.
func ofTraefik(h Histogram) Histogram {
	h.Method = "method"
	h.Status = "code"
	h.Protocol = "protocol"
	h.Translate = traefikStatus
	return h
}
