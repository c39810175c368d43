package spelling

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Frameworks let these headers and this query parameter replace a request's method or path.
var (
	methodHeaders = []string{"X-Http-Method-Override", "X-Http-Method", "X-Method-Override"}
	pathHeaders   = []string{"X-Original-Url", "X-Rewrite-Url"}
)

const methodParameter = "_method"

// ForwardsOverrides reports whether lists of forwarded headers and query parameters, in
// which * stands for all, have one that can replace the method or the path.
func ForwardsOverrides(headers, parameters []string) bool {
	return slices.Contains(parameters, "*") || slices.Contains(parameters, methodParameter) || slices.ContainsFunc(headers, func(name string) bool {
		name = http.CanonicalHeaderKey(name)
		return name == "*" || slices.Contains(methodHeaders, name) || slices.Contains(pathHeaders, name)
	})
}

// Overrides returns the methods, in capitals, and the escaped paths that r asks a backend
// to use in place of its own.
func Overrides(r *http.Request) (methods, paths []string) {
	addMethods := func(values []string) {
		for _, list := range values {
			for method := range strings.SplitSeq(list, ",") {
				methods = append(methods, strings.ToUpper(strings.TrimSpace(method)))
			}
		}
	}
	for name, values := range r.Header {
		if !strings.HasPrefix(name, "X") {
			continue
		}
		same := func(other string) bool { return SameHeader(name, other) }
		switch {
		case slices.ContainsFunc(methodHeaders, same):
			addMethods(values)
		case slices.ContainsFunc(pathHeaders, same):
			for _, target := range values {
				if _, rest, absolute := strings.Cut(target, "://"); absolute && target[0] != '/' {
					_, target, _ = strings.Cut(rest, "/")
				}
				paths = append(paths, target)
			}
		}
	}
	for pair := range strings.FieldsFuncSeq(r.URL.RawQuery, func(c rune) bool { return c == '&' || c == ';' }) {
		name, value, _ := strings.Cut(pair, "=")
		if name, _ = url.QueryUnescape(name); name == methodParameter {
			value, _ = url.QueryUnescape(value) // a malformed value is no method
			addMethods([]string{value})
		}
	}
	return methods, paths
}

// IsRead reports whether r is a GET or a HEAD for every backend.
func IsRead(r *http.Request) bool {
	methods, _ := Overrides(r)
	return !slices.ContainsFunc(append(methods, r.Method), func(m string) bool { return m != http.MethodGet && m != http.MethodHead })
}
