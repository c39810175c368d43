package jwt

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle/gateway/engine/condition"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// exactClaims returns claims with a condition.Number in the place of each number that would lose
// digits on its way to a backend or a condition. payload is their JSON.
func exactClaims(claims map[string]any, payload []byte) map[string]any {
	if !losesDigits(claims, false) {
		return claims
	}
	var written any
	_ = exactjson.Unmarshal(payload, &written) // it has been decoded before
	exact, _ := keepDigits(written, false).(map[string]any)
	return exact
}

// losesDigits reports whether v has a number that a float64 cannot hold, or that krakend-jose
// would not write out. It writes six decimals, and within a list it writes 1e+06.
func losesDigits(v any, inList bool) bool {
	switch v := v.(type) {
	case float64:
		if v == math.Trunc(v) {
			return math.Abs(v) >= 1<<53 || inList && math.Abs(v) >= 1e6
		}
		return math.Abs(v) >= 1e6 || math.Round(v*1e6)/1e6 != v
	case []any:
		return slices.ContainsFunc(v, func(item any) bool { return losesDigits(item, true) })
	case map[string]any:
		for _, field := range v {
			if losesDigits(field, inList) {
				return true
			}
		}
	}
	return false
}

// keepDigits replaces each json.Number in v, in place.
func keepDigits(v any, inList bool) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := v.Float64(); err == nil && !losesDigits(n, inList) {
			return n
		}
		return condition.Number(v)
	case []any:
		for i := range v {
			v[i] = keepDigits(v[i], true)
		}
	case map[string]any:
		for name := range v {
			v[name] = keepDigits(v[name], inList)
		}
	}
	return v
}
