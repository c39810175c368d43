package reason

import (
	"net/http"

	"github.com/binnacle-project/binnacle"
)

// StatusClientGone is what Traefik and nginx report if a client leaves before the response.
const StatusClientGone = 499

// OfResponse infers why a request failed, for a gateway that reports no reasons. errorType is
// the attribute error.type, and routed says that the request matched an endpoint. It returns ""
// for a request that did not fail, and Unknown if the response does not show the cause.
func OfResponse(status int, errorType string, routed bool) Reason {
	switch {
	case binnacle.OutcomeOf(status, errorType) == binnacle.OK:
		return ""
	case !routed && (status == http.StatusNotFound || status == http.StatusMethodNotAllowed):
		return NoRoute
	case errorType == "timeout":
		return BackendTimeout
	case errorType == "incomplete_body":
		return Truncated
	}
	switch status {
	case http.StatusUnauthorized:
		return TokenInvalid
	case http.StatusForbidden:
		return Denied
	case http.StatusTooManyRequests:
		return RateLimit
	case http.StatusBadRequest:
		return BadRequest
	case http.StatusRequestEntityTooLarge:
		return RequestTooLarge
	case StatusClientGone:
		return ClientGaveUp
	}
	return Unknown
}

// OfCall is OfResponse for a call to a backend. A status of 0 means that no response came.
func OfCall(status int, errorType string) Reason {
	switch errorType {
	case "timeout":
		return BackendTimeout
	case "name_resolution_error":
		return DNS
	case "tls_error":
		return TLS
	case "incomplete_body":
		return Truncated
	case "canceled":
		return ""
	}
	switch {
	case status == 0:
		return NoResponse
	case status == StatusClientGone: // The gateway has canceled the call.
		return ""
	case status >= 400:
		return BackendStatus
	case errorType != "":
		return ConnectionLost
	}
	return ""
}

// Explains reports whether a failed call can be the cause of a response's status. Gateways
// respond to a failed call with a 5xx status, or pass the backend's status on.
func Explains(callStatus, responseStatus int) bool {
	return responseStatus >= 500 || responseStatus == callStatus
}
