package route

import (
	"regexp"
	"strings"
)

var parameterName = regexp.MustCompile(`\{[^{}/]*\}`)

// Identity returns what clients see of an endpoint such as "GET /users/{id}". That leaves out the
// names of parameters, and the method of the catch-all, which serves all methods.
func Identity(endpoint string) string {
	if _, route, _ := strings.Cut(endpoint, " "); route == "/__catchall" {
		return route
	}
	return parameterName.ReplaceAllString(endpoint, "{}")
}
