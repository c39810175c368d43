// Package conventions is the one table of OpenTelemetry's attribute names, old and new, for HTTP, RPC,
// databases and messaging. Counts, kept requests and origins all read it, so that they agree.
// Package dialect has the names that only one product uses in its metrics.
//
// Source: OpenTelemetry's semantic conventions, and their guides for migrating from earlier versions.
package conventions

import (
	"net/url"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// An Attribute lists the names under which senders report one fact, the current one first.
type Attribute []string

// The attributes of HTTP. Envoy writes two of them in its own way.
var (
	Method = Attribute{"http.request.method", "http.method"}
	Route  = Attribute{"http.route"}
	// Status is a number, or its digits as text.
	Status = Attribute{"http.response.status_code", "http.status_code"}
	// Path has a query in its older form.
	Path      = Attribute{"url.path", "http.target"}
	URL       = Attribute{"url.full", "http.url"}
	Client    = Attribute{"client.address", "http.client_ip"}
	UserAgent = Attribute{"user_agent.original", "http.user_agent", "user_agent"}
	RequestID = Attribute{"http.request.header.x-request-id", "http.request.header.x_request_id", "guid:x-request-id"}
)

// The attributes of any call.
var (
	ServerAddress = Attribute{"server.address", "net.peer.name"}
	ServerPort    = Attribute{"server.port", "net.peer.port"}
	// PeerService is the caller's name for the service that it calls.
	PeerService = Attribute{"service.peer.name", "peer.service"}
	ErrorType   = Attribute{"error.type"}
)

// The attributes of RPC, databases and messaging.
var (
	RPCSystem  = Attribute{"rpc.system.name", "rpc.system"}
	RPCService = Attribute{"rpc.service"}
	// RPCMethod begins with the service and a slash where RPCService is no longer sent.
	RPCMethod = Attribute{"rpc.method"}
	// RPCStatus is the name of a code, or its number in the older forms. Envoy writes the last.
	RPCStatus = Attribute{"rpc.response.status_code", "rpc.grpc.status_code", "rpc.connect_rpc.error_code", "grpc.status_code"}

	DatabaseSystem  = Attribute{"db.system.name", "db.system"}
	MessagingSystem = Attribute{"messaging.system"}
)

// The attributes of an exception's event.
var (
	ExceptionType    = Attribute{"exception.type"}
	ExceptionMessage = Attribute{"exception.message"}
)

// Current returns the name that today's conventions have.
func (a Attribute) Current() string { return a[0] }

// Text returns the value under the first of the names that is set, or "". Of a list, as headers are,
// it returns the first item.
func (a Attribute) Text(attrs pcommon.Map) string {
	for _, name := range a {
		v, ok := attrs.Get(name)
		if !ok {
			continue
		}
		if v.Type() == pcommon.ValueTypeSlice && v.Slice().Len() > 0 {
			v = v.Slice().At(0)
		}
		return v.AsString()
	}
	return ""
}

// Number returns the value as an integer, or 0 if it is missing or no integer.
func (a Attribute) Number(attrs pcommon.Map) int {
	n, err := strconv.Atoi(a.Text(attrs))
	if err != nil {
		return 0
	}
	return n
}

// PathOf returns the path of an HTTP request without its query, or "".
func PathOf(attrs pcommon.Map) string {
	path, _, _ := strings.Cut(Path.Text(attrs), "?")
	if path != "" {
		return path
	}
	u, err := url.Parse(URL.Text(attrs))
	if err != nil {
		return ""
	}
	return u.Path
}

// RPCServiceOf returns the service of a remote procedure call, or "".
func RPCServiceOf(attrs pcommon.Map) string {
	if service := RPCService.Text(attrs); service != "" {
		return service
	}
	service, _, isQualified := strings.Cut(strings.TrimPrefix(RPCMethod.Text(attrs), "/"), "/")
	if !isQualified {
		return ""
	}
	return service
}
