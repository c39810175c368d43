package api

import "fmt"

// ProblemType is the media type of error bodies (RFC 9457).
const ProblemType = "application/problem+json"

// Problem is an RFC 9457 problem document.
type Problem struct {
	Type   string `json:"type,omitempty"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	// Detail says what, where and what to do.
	Detail string `json:"detail,omitempty"`
	// Faults lists every reason a configuration was refused.
	Faults []Fault `json:"faults,omitempty"`
	// Warnings are the warnings about that configuration.
	Warnings []Fault `json:"warnings,omitempty"`
	// Version is the present one of an object, if If-Match has named another.
	Version string `json:"version,omitempty"`
	// Losses lists what a rollout needs consent to, if Type is ProblemLostProtection.
	Losses []Impact `json:"losses,omitempty"`
}

// ProblemMayBeStored is the Type of the Problem for a change whose fate is unknown. It has status 503, but no
// Retry-After: read the object before you repeat the change.
const ProblemMayBeStored = "urn:binnacle:problem:may-be-stored"

// Error returns the detail, or the title where there is none.
func (p *Problem) Error() string {
	if p.Detail == "" {
		return fmt.Sprintf("%d %s", p.Status, p.Title)
	}
	return p.Detail
}
