package api

// The kinds of an Impact.
const (
	ImpactEndpointRemoved    = "endpoint_removed"
	ImpactEndpointRestricted = "endpoint_restricted"
	ImpactKeyRemoved         = "key_removed"
	// ImpactKeyReplaced means that another key of the same name remains.
	ImpactKeyReplaced = "key_replaced"
	// ImpactKeyRestricted means that a key loses a role.
	ImpactKeyRestricted = "key_restricted"
	// ImpactOriginLost means that CORS no longer allows an origin.
	ImpactOriginLost = "origin_lost"
	// ImpactPathClosed means that an endpoint begins to refuse requests as side doors to another.
	ImpactPathClosed = "path_closed"
	// ImpactPathTaken means that a new endpoint gets requests that an old one served.
	ImpactPathTaken = "path_taken"
	// ImpactProtectionLost means that an endpoint makes a call without the checks or filters that it had, or lets
	// clients set a header that came from their tokens.
	ImpactProtectionLost = "protection_lost"
	// ImpactForwardingLost means that a header or a query parameter no longer reaches a backend.
	ImpactForwardingLost = "forwarding_lost"
	// ImpactCheckLost means that an endpoint or the service loses a check, or its roles, scopes, audience or issuer,
	// and that ImpactProtectionLost does not say so.
	ImpactCheckLost = "check_lost"
	// ImpactLimitLost means that an endpoint or the service loses a rate limit or a quota.
	ImpactLimitLost = "limit_lost"
	// ImpactCORSMethodLost and ImpactCORSHeaderLost mean that CORS no longer allows a method or a header.
	ImpactCORSMethodLost = "cors_method_lost"
	ImpactCORSHeaderLost = "cors_header_lost"
	// ImpactCORSAccessLost means that browsers lose credentials, an exposed header, private networks or the answers to preflights.
	ImpactCORSAccessLost = "cors_access_lost"
	// ImpactTimeoutExceeded means that recent requests took longer than a new timeout allows.
	ImpactTimeoutExceeded = "timeout_exceeded"
	// ImpactWebSocketsClosed means that nodes replace their workers, which closes the open WebSockets.
	ImpactWebSocketsClosed = "websockets_closed"
	// ImpactOtherGroup means that the file's cluster block names another group.
	ImpactOtherGroup = "other_group"
)

// Impact is a part of a change that can lock out clients or expose data, with the use by consumers in the last seven days.
type Impact struct {
	Kind string `json:"kind"`
	// Subject is an endpoint, such as "GET /users/{id}", "service", an origin, a method, a header, or the name of an API key.
	Subject  string `json:"subject"`
	Requests uint64 `json:"requests"`
	// Consumers counts those who made the requests, and Names has the busiest of them.
	Consumers int      `json:"consumers"`
	Names     []string `json:"names,omitempty"`
	// Text says all that in words, and begins with a verb.
	Text string `json:"text"`
	// NeedsConsent is set if a terminal, the page and a group that requires previews ask before the rollout.
	// Every group needs consent to ImpactProtectionLost and ImpactCheckLost.
	NeedsConsent bool `json:"needs_consent,omitempty"`
}

// ImpactList says whom a change touches, those with the most requests first. It has the keys of the
// file, the endpoints that had consumers, and what follows from the files alone.
type ImpactList struct {
	Impacts []Impact `json:"impacts,omitempty"`
	// MoreImpacts counts those that did not fit into the list.
	MoreImpacts int `json:"more_impacts,omitempty"`
}

// Lockout is the consumers that were being served, and that the canary refuses.
type Lockout struct {
	Consumers int `json:"consumers"`
	// Digests stand for some of them in the stored rollout, which holds no names.
	Digests []string `json:"digests"`
	// Names has those that have not been erased. Only GET /v1/rollouts/{id} sets it.
	Names []string `json:"names,omitempty"`
}
