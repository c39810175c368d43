package conventions

import (
	"net/http"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// A Code is the status of a gRPC call. Connect uses the same codes.
type Code int

// The codes that readers tell apart.
const (
	OK               Code = 0
	Canceled         Code = 1
	Unknown          Code = 2
	DeadlineExceeded Code = 4
	PermissionDenied Code = 7
	Unavailable      Code = 14
	Unauthenticated  Code = 16
)

// statusClientGone is the status that proxies record for a client that has left.
const statusClientGone = 499

// codes has the name of each code, and the HTTP status that means the same.
//
// Source: googleapis, google/rpc/code.proto.
var codes = [...]struct {
	name   string
	status int
}{
	{"OK", http.StatusOK},
	{"CANCELLED", statusClientGone},
	{"UNKNOWN", http.StatusInternalServerError},
	{"INVALID_ARGUMENT", http.StatusBadRequest},
	{"DEADLINE_EXCEEDED", http.StatusGatewayTimeout},
	{"NOT_FOUND", http.StatusNotFound},
	{"ALREADY_EXISTS", http.StatusConflict},
	{"PERMISSION_DENIED", http.StatusForbidden},
	{"RESOURCE_EXHAUSTED", http.StatusTooManyRequests},
	{"FAILED_PRECONDITION", http.StatusBadRequest},
	{"ABORTED", http.StatusConflict},
	{"OUT_OF_RANGE", http.StatusBadRequest},
	{"UNIMPLEMENTED", http.StatusNotImplemented},
	{"INTERNAL", http.StatusInternalServerError},
	{"UNAVAILABLE", http.StatusServiceUnavailable},
	{"DATA_LOSS", http.StatusInternalServerError},
	{"UNAUTHENTICATED", http.StatusUnauthorized},
}

// ParseCode reads the number of a code, or its name in any case.
func ParseCode(text string) (Code, bool) {
	if strings.EqualFold(text, "canceled") { // Connect's spelling
		return Canceled, true
	}
	for i, c := range codes {
		if text == strconv.Itoa(i) || strings.EqualFold(text, c.name) {
			return Code(i), true
		}
	}
	return OK, false
}

// CodeOf returns the code of a span. It reports false if the span has none, or one of another RPC system.
func CodeOf(attrs pcommon.Map) (Code, bool) {
	text := RPCStatus.Text(attrs)
	if text == "" {
		return OK, false
	}
	switch RPCSystem.Text(attrs) {
	case "", "grpc", "connect_rpc", "connectrpc":
		return ParseCode(text)
	}
	return OK, false
}

// String returns the name of a code, such as DEADLINE_EXCEEDED.
func (c Code) String() string { return codes[c].name }

// HTTP returns the status and the error.type of an HTTP request with the same outcome.
func (c Code) HTTP() (status int, errorType string) {
	if c == DeadlineExceeded {
		errorType = "timeout"
	}
	return codes[c].status, errorType
}

// OutcomeOf returns the HTTP status and the error.type of a span. The status is 0 without a response.
// HTTP carries a failed gRPC call with the status 200, so the gRPC code decides unless HTTP itself has failed.
func OutcomeOf(attrs pcommon.Map) (status int, errorType string) {
	status = Status.Number(attrs)
	code, isRPC := CodeOf(attrs)
	if isRPC && status < http.StatusBadRequest {
		return code.HTTP()
	}
	return status, ErrorType.Text(attrs)
}
