package routerblock

import (
	"cmp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	// KeyMaxPayload stands in the router block and in the proxy block of an endpoint.
	KeyMaxPayload = "max_payload"
	// Unlimited is more than any body has, and does not overflow when multiplied by a cost.
	Unlimited = 1 << 50
)

// Limits is @memory_limits of the router block. Zero selects the default.
// See docs/reference/limits.md.
type Limits struct {
	MaxRequestBody   uint64 `json:"max_request_body"`
	MaxResponseBody  uint64 `json:"max_response_body"`
	BodyMemory       uint64 `json:"body_memory"`
	CacheMemory      uint64 `json:"cache_memory"`
	RateLimitClients uint64 `json:"rate_limit_clients"`
	Connections      uint64 `json:"connections"`
}

// LimitOr returns a configured limit, or else its default.
func LimitOr(configured uint64, byDefault int64) int64 {
	return cmp.Or(int64(min(configured, Unlimited)), byDefault)
}

// MaxPayload reads max_payload from a router or proxy block. Zero means no limit.
func MaxPayload(block any) (limit int64, valid bool) {
	m, _ := block.(map[string]any)
	var n uint64
	valid = m[KeyMaxPayload] == nil || module.Decode(m[KeyMaxPayload], &n) == nil
	return LimitOr(n, 0), valid
}

// CheckPayload checks the max_payload of a router or proxy block.
func CheckPayload(s *module.Survey, path string, l module.Level, block any) {
	path += "/" + KeyMaxPayload
	m, _ := block.(map[string]any)
	switch _, valid := MaxPayload(block); {
	case m[KeyMaxPayload] == nil:
	case krakendfile.MeansOff(m[KeyMaxPayload]):
		s.Warn(path, "max_payload is turned off; only the bodies that the gateway holds in memory are limited")
	case !valid:
		s.FaultUnlessStored(path, "max_payload must be a number of bytes, such as 1048576")
	case l != module.AtService && l != module.AtEndpoint:
		s.FaultUnlessStored(path, "max_payload has no effect here; move it to the proxy block of an endpoint or to the router block")
	case !s.Stored && !slices.ContainsFunc(s.Warnings, func(w api.Fault) bool { return strings.HasSuffix(w.Path, KeyMaxPayload) }): // once is enough
		s.Warn(path, "max_payload is enforced by Binnacle's gateway, but a supervised KrakenD Community Edition ignores it")
	}
}
