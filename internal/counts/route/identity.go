package route

import (
	"regexp"
	"strings"
)

var (
	parameterName = regexp.MustCompile(`\{[^{}/]*\}`)
	// To KrakenD's router, a colon begins a parameter anywhere in a segment. A stock KrakenD reports such a
	// route as /items:search, and binnacle-gateway as /items{search}.
	colonParameter = regexp.MustCompile(`:[^/]+`)
)

// Identity returns what clients see of an endpoint such as "GET /users/{id}". That leaves out the
// names of parameters, and the method of the catch-all, which serves all methods.
func Identity(endpoint string) string {
	_, route, _ := strings.Cut(endpoint, " ")
	if route == "/__catchall" {
		return route
	}
	identity := parameterName.ReplaceAllString(endpoint, "{}")
	if strings.HasPrefix(route, "/") && strings.Contains(identity, ":") {
		return colonParameter.ReplaceAllString(identity, "{}")
	}
	return identity
}
