package blocks

import (
	"slices"
	"strings"
)

// AllowsOrigin reports whether the allow_origins of security/cors cover an origin. An empty list
// allows all, and the first * of an entry stands for any text.
func AllowsOrigin(allowed []string, origin string) bool {
	origin = strings.ToLower(origin)
	return len(allowed) == 0 || slices.ContainsFunc(allowed, func(entry string) bool {
		prefix, suffix, wild := strings.Cut(strings.ToLower(entry), "*")
		rest, ok := strings.CutPrefix(origin, prefix)
		return ok && strings.HasSuffix(rest, suffix) && (wild || rest == "")
	})
}
