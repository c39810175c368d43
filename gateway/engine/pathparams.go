package engine

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// unescapedPrefix names the parameter that keeps a claim as it was before escapingClaims.
const unescapedPrefix = "*"

// pathParams returns the parameters in the path of a backend's url_pattern.
func pathParams(remote *config.Backend) (names []string) {
	path, _, _ := strings.Cut(remote.URLPattern, "?")
	for _, m := range routing.Param.FindAllStringSubmatch(path, -1) {
		names = append(names, m[1])
	}
	return names
}

func isClaim(param string) bool { return strings.HasPrefix(param, "JWT.") }

// escapingClaims makes each claim in the path of a url_pattern one segment. Lura inserts a claim
// as it is, so that the user a%64min would be admin to the backend.
func escapingClaims(_ *module.Env, e *config.EndpointConfig, p proxy.Proxy) proxy.Proxy {
	var claims []string
	for _, remote := range e.Backend {
		for _, name := range pathParams(remote) {
			if isClaim(name) && !slices.Contains(claims, name) {
				claims = append(claims, name)
			}
		}
	}
	if claims == nil {
		return p
	}
	special := func(r rune) bool { return strings.ContainsRune("/%?#;{", r) || unicode.IsControl(r) }
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		for _, name := range claims {
			if value := r.Params[name]; strings.ContainsFunc(value, special) {
				r.Params[unescapedPrefix+name], r.Params[name] = value, url.PathEscape(value)
			}
		}
		return p(ctx, r)
	}
}

// linkField matches the names of fields that hold links, such as next_page and links.self.href.
var linkField = regexp.MustCompile(`(?i)[._](next|prev|previous|link|href|location|path|url|uri)(_?(page|link|url|uri))?$`)

// checkingPaths refuses a call if a claim or an earlier response would redirect the path of its
// url_pattern. checkParams does the same for the endpoint's own parameters.
//
// A link from an earlier response can bring its query, if it ends the pattern. An identifier
// cannot, because clients often choose those.
func checkingPaths(_ *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	names := slices.DeleteFunc(pathParams(remote), func(name string) bool { return !isClaim(name) && !responseParam.MatchString(name) })
	if len(names) == 0 {
		return p
	}
	last := names[len(names)-1]
	prefix, ends := strings.CutSuffix(remote.URLPattern, "{{."+last+"}}")
	ends = ends && !isClaim(last) && !strings.Contains(prefix, "?")
	if ends && strings.TrimPrefix(prefix, "/") == "" { // the earlier backend supplies the whole target
		return p
	}
	named, joined := linkField.MatchString(last), !strings.HasSuffix(prefix, "/")
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		for i, name := range names {
			value := r.Params[name]
			if end := strings.IndexAny(value, "?#"); ends && i == len(names)-1 && end >= 0 && (named || joined && (end == 0 || value[0] == '/')) {
				value = value[:end]
			}
			if leavesSegment(value) {
				return nil, strayValueError{name}
			}
		}
		r.URL.RawPath = spelling.Path(r.URL) // or a | in another parameter would undo the escapes
		return p(ctx, r)
	}
}

// strayValueError says that the value of a parameter would leave its place in a path.
type strayValueError struct{ param string }

func (e strayValueError) Error() string {
	return fmt.Sprintf("the value of {%s} in the path has ?, # or a dot segment", e.param)
}

// StatusCode returns the status that Lura sends to the client.
func (strayValueError) StatusCode() int { return http.StatusBadRequest }

// leavesSegment reports whether a value in a path would end the path, or climb out of its place.
func leavesSegment(value string) bool {
	if strings.ContainsAny(value, "?#") || spelling.Climbs(value) {
		return true
	}
	if decoded, err := url.PathUnescape(value); err == nil {
		value = decoded
	}
	for segment := range strings.SplitSeq(value, "/") {
		if segment == "." || segment == ".." {
			return true
		}
	}
	return false
}
