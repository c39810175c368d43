// Package routing answers questions about the endpoints and backends of a configuration that
// Lura has initialized, such as how their paths are written. The engine, its modules and diffs share it.
package routing

import (
	"cmp"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// Template is an endpoint's path as KrakenD's users write it: gin's form,
// /users/:id, back to /users/{id}.
func Template(path string) string {
	var out strings.Builder
	for i, seg := range strings.Split(path, "/") {
		if i > 0 {
			out.WriteByte('/')
		}
		if before, name, ok := strings.Cut(seg, ":"); ok && name != "" {
			out.WriteString(before + "{" + name + "}")
		} else {
			out.WriteString(seg)
		}
	}
	return out.String()
}

// Param matches a parameter in a url_pattern that Lura has initialized.
var Param = regexp.MustCompile(`\{\{\.([^{}]*)\}\}`)

// BackendTemplate returns a backend's path as the file has it. Lura turns /users/{id}
// into /users/{{.Id}}; the endpoint still has the parameter's own spelling.
func BackendTemplate(remote *config.Backend) string {
	endpoint := Template(remote.ParentEndpoint)
	return Param.ReplaceAllStringFunc(remote.URLPattern, func(param string) string {
		name := Param.FindStringSubmatch(param)[1]
		if name == "" || strings.HasPrefix(name, "JWT.") || strings.Contains(endpoint, "{"+name+"}") {
			return "{" + name + "}"
		}
		return "{" + strings.ToLower(name[:1]) + name[1:] + "}"
	})
}

// CatchAllPath names the endpoint for the requests that match no other.
const CatchAllPath = "/__catchall"

// IsWildcard reports whether a path ends with a wildcard.
func IsWildcard(endpoint string) bool { return strings.HasSuffix(endpoint, "*") }

// IsCatchAll reports whether e takes the unmatched requests. With several backends it is an
// ordinary endpoint, as it was in earlier versions.
func IsCatchAll(e *config.EndpointConfig) bool {
	return e.Endpoint == CatchAllPath && len(e.Backend) == 1
}

// TakesRest reports whether e appends the end of a request's path to its calls.
func TakesRest(e *config.EndpointConfig) bool { return IsWildcard(e.Endpoint) || IsCatchAll(e) }

// GinPath returns the path under which gin serves an endpoint. gin wants a name for a wildcard.
func GinPath(endpoint string) string {
	if IsWildcard(endpoint) {
		return endpoint + "rest"
	}
	return endpoint
}

// PassAsIs makes an endpoint with one backend a no-op endpoint.
func PassAsIs(e *config.EndpointConfig) {
	e.OutputEncoding, e.Backend[0].Encoding = encoding.NOOP, encoding.NOOP
}

// ServesSocketIO reports whether an endpoint names that protocol by its query or its paths.
func ServesSocketIO(e *config.EndpointConfig) bool {
	paths := e.Endpoint + " " + e.Backend[0].URLPattern
	return !IsCatchAll(e) && (slices.Contains(e.QueryString, "EIO") ||
		slices.Contains(e.QueryString, "*") && (strings.Contains(paths, "/socket.io") || strings.Contains(paths, "/engine.io")))
}

// ProxySetting returns a key of the block that Lura reads for an endpoint or a backend.
func ProxySetting(extra config.ExtraConfig, key string) any {
	block, _ := blocks.Find("proxy").In(extra).(map[string]any)
	return block[key]
}

// IsShadow reports whether clients never get the responses of a backend.
func IsShadow(remote *config.Backend) bool { return ProxySetting(remote.ExtraConfig, "shadow") == true }

// SameServer reports whether a redirect keeps scheme, host and port, or only turns on TLS.
func SameServer(from, to *url.URL) bool {
	port := func(u *url.URL) string {
		if u.Scheme == "https" {
			return cmp.Or(u.Port(), "443")
		}
		return cmp.Or(u.Port(), "80")
	}
	return strings.EqualFold(from.Hostname(), to.Hostname()) &&
		(from.Scheme == to.Scheme && port(from) == port(to) || from.Scheme == "http" && to.Scheme == "https")
}

// KeepRedirect is the policy of a client that follows no redirect.
func KeepRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// Folder returns the absolute folder that a backend serves, or "" if it has none.
func Folder(remote *config.Backend) string {
	block, _ := blocks.Such(func(b blocks.Block) bool { return b.ServesFiles && b.AtBackend }).In(remote.ExtraConfig).(map[string]any)
	for key, value := range block {
		if path, ok := value.(string); ok && strings.EqualFold(key, "path") {
			return Absolute(path)
		}
	}
	return ""
}

// Absolute returns the absolute name of a file.
func Absolute(name string) string {
	abs, _ := filepath.Abs(name) // fails without a working directory, and then so does opening name
	return cmp.Or(abs, name)
}
