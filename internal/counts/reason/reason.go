// Package reason lists why a request was not served in full. The gateway sets a reason where
// the failure happens. Metrics, spans, logs, the summary and alerts all use this one list.
package reason

import "strings"

// Reason is the value of the attribute Attribute. Released values never change their meaning.
type Reason string

// Names in OTLP.
const (
	// Attribute holds the reason on spans and on the two counters.
	Attribute = "binnacle.reason"
	// AttributeError and AttributeBackend hold, on the server span of a failed request, the text
	// of the error and the backend that is to blame. AttributeSlow marks an unusually slow request.
	AttributeError   = "binnacle.error"
	AttributeBackend = "binnacle.backend"
	AttributeSlow    = "binnacle.slow"
	// MetricRequests counts requests that were not served in full, by method, route, status and reason.
	MetricRequests = "binnacle.gateway.request.failures"
	// MetricCalls counts failed calls to backends, by server address, port and reason.
	MetricCalls = "binnacle.gateway.backend.failures"
	// MetricEjections, MetricFailovers and MetricRetries count what the gateway has done about
	// failing hosts, with the attributes of MetricCalls. MetricEjected is 1 while a host is ejected.
	MetricEjections = "binnacle.gateway.backend.ejections"
	MetricFailovers = "binnacle.gateway.backend.failovers"
	MetricRetries   = "binnacle.gateway.backend.retries"
	MetricEjected   = "binnacle.gateway.backend.ejected"
)

// The reasons. All describes each.
const (
	ConnectionRefused      Reason = "connection_refused"
	ConnectionLost         Reason = "connection_lost"
	DNS                    Reason = "dns"
	CertificateExpired     Reason = "certificate_expired"
	TLS                    Reason = "tls"
	BackendTimeout         Reason = "backend_timeout"
	BackendStatus          Reason = "backend_status"
	Undecodable            Reason = "undecodable"
	Incomplete             Reason = "incomplete"
	Truncated              Reason = "truncated"
	ResponseTooLarge       Reason = "response_too_large"
	BreakerOpen            Reason = "breaker_open"
	KeysUnavailable        Reason = "keys_unavailable"
	AuthorizerUnavailable  Reason = "authorizer_unavailable"
	CredentialsUnavailable Reason = "credentials_unavailable"
	RedisUnavailable       Reason = "redis_unavailable"
	ScriptError            Reason = "script_error"
	Overloaded             Reason = "overloaded"
	Internal               Reason = "internal"
	TokenMissing           Reason = "token_missing"
	TokenExpired           Reason = "token_expired"
	TokenInvalid           Reason = "token_invalid"
	TokenRevoked           Reason = "token_revoked"
	APIKeyMissing          Reason = "api_key_missing"
	APIKeyInvalid          Reason = "api_key_invalid"
	CredentialsMissing     Reason = "credentials_missing"
	CredentialsInvalid     Reason = "credentials_invalid"
	UnknownKey             Reason = "unknown_key"
	Role                   Reason = "role"
	AuthorizerDenied       Reason = "authorizer_denied"
	Denied                 Reason = "denied"
	RateLimit              Reason = "rate_limit"
	RateLimitShare         Reason = "rate_limit_share"
	QuotaExceeded          Reason = "quota_exceeded"
	Schema                 Reason = "schema"
	RequestTooLarge        Reason = "request_too_large"
	BadRequest             Reason = "bad_request"
	NoRoute                Reason = "no_route"
	ClientGaveUp           Reason = "client_gave_up"
)

// Reasons that no gateway sets. The manager derives them where telemetry says no more.
const (
	NoResponse Reason = "no_response"
	Unknown    Reason = "unknown"
)

// Kind says what happened to the request, as a past participle.
type Kind string

// The kinds.
const (
	// Failed means that the gateway or a backend could not do its work.
	Failed Kind = "failed"
	// Rejected means that the gateway refused the request on purpose.
	Rejected Kind = "rejected"
	// Abandoned means that the client left first.
	Abandoned Kind = "abandoned"
)

// Description explains one reason.
type Description struct {
	Reason Reason
	Kind   Kind
	// Text is a short phrase that can end a sentence after a colon.
	Text   string
	Traits Traits
}

// Traits are the properties of a reason that others act on.
type Traits uint8

// The traits.
const (
	// Circumstantial means that load, time or the client decided, so the same request can get
	// another response from the same revision.
	Circumstantial Traits = 1 << iota
	// IdentityProvider means that the cause lies with the provider of signing keys or an authorizer, which groups share.
	IdentityProvider
	// NotTheBackend means that a call with this reason says nothing about how its backend fails.
	NotTheBackend
)

// Is reports whether r has a trait.
func (r Reason) Is(t Traits) bool { return r.Describe().Traits&t != 0 }

// All lists the reasons in the order of the manual. Callers must not change it.
var All = []Description{
	{ConnectionRefused, Failed, "connection refused", 0},
	{ConnectionLost, Failed, "connection lost", 0},
	{DNS, Failed, "DNS lookup failed", 0},
	{CertificateExpired, Failed, "certificate expired", 0},
	{TLS, Failed, "TLS handshake failed", 0},
	{BackendTimeout, Failed, "backend timeout", 0},
	{BackendStatus, Failed, "backend returned an error status", 0},
	{Undecodable, Failed, "undecodable response", 0},
	{Incomplete, Failed, "incomplete response", 0},
	{Truncated, Failed, "truncated response", 0},
	{ResponseTooLarge, Failed, "response too large", 0},
	{BreakerOpen, Failed, "circuit breaker open", Circumstantial | NotTheBackend},
	{KeysUnavailable, Failed, "signing keys unavailable", IdentityProvider},
	{AuthorizerUnavailable, Failed, "authorizer unavailable", IdentityProvider},
	{CredentialsUnavailable, Failed, "no access token for the backend", 0},
	{RedisUnavailable, Failed, "Redis unavailable", Circumstantial},
	{ScriptError, Failed, "script error", 0},
	{Overloaded, Failed, "gateway overloaded", Circumstantial},
	{Internal, Failed, "internal error", 0},
	{TokenMissing, Rejected, "token missing", 0},
	{TokenExpired, Rejected, "token expired", 0},
	{TokenInvalid, Rejected, "invalid token", 0},
	{TokenRevoked, Rejected, "token revoked", Circumstantial},
	{APIKeyMissing, Rejected, "API key missing", 0},
	{APIKeyInvalid, Rejected, "invalid API key", 0},
	{CredentialsMissing, Rejected, "credentials missing", 0},
	{CredentialsInvalid, Rejected, "invalid credentials", 0},
	{UnknownKey, Rejected, "unknown signing key", IdentityProvider},
	{Role, Rejected, "missing role or scope", 0},
	{AuthorizerDenied, Rejected, "denied by the authorizer", 0},
	{Denied, Rejected, "denied by a rule", 0},
	{RateLimit, Rejected, "rate limit", Circumstantial},
	{RateLimitShare, Rejected, "rate limit of the group", Circumstantial},
	{QuotaExceeded, Rejected, "quota used up", Circumstantial},
	{Schema, Rejected, "schema violation", 0},
	{RequestTooLarge, Rejected, "request too large", 0},
	{BadRequest, Rejected, "malformed request", 0},
	{NoRoute, Rejected, "no route", 0},
	{ClientGaveUp, Abandoned, "client gave up", Circumstantial | NotTheBackend},
	{NoResponse, Failed, "no response from the backend", 0},
	{Unknown, Failed, "cause not reported", 0},
}

// Describe returns the description of r. A reason that only a newer node knows counts as
// Failed, and its name serves as its text.
func (r Reason) Describe() Description {
	for _, d := range All {
		if d.Reason == r {
			return d
		}
	}
	return Description{r, Failed, strings.ReplaceAll(string(r), "_", " "), 0}
}
