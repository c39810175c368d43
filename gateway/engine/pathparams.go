package engine

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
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
func escapingClaims(env *module.Env, e *config.EndpointConfig, p proxy.Proxy) proxy.Proxy {
	var claims []string
	for _, remote := range e.Backend {
		for _, name := range pathParams(remote) {
			listed, decided := httpbackend.HoldsPath(e, name)
			if !isClaim(name) || listed || slices.Contains(claims, name) {
				continue
			}
			claims = append(claims, name)
			if !decided && env.First("the claim "+name) {
				env.Advise(env.Path(remote)+"/url_pattern", `a claim in a path is escaped as one segment, unlike in KrakenD; if it holds a path, list it in "@as_path" in the endpoint's extra_config: found %q`, name)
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
func checkingPaths(env *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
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
	listed, decided := httpbackend.HoldsPath(env.EndpointOf(remote), last)
	named, joined := listed || linkField.MatchString(last), !strings.HasSuffix(prefix, "/")
	if ends && !named && !decided && !strings.HasSuffix(strings.ToLower(last), "id") && env.First("the field "+last) {
		env.Advise(env.Path(remote)+"/url_pattern", `the call can fail if this value has a query; if it is a link, list it in "@as_path" in the endpoint's extra_config: found %q`, asWritten(last))
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		for i, name := range names {
			value := r.Params[name]
			if end := strings.IndexAny(value, "?#"); ends && i == len(names)-1 && end >= 0 && (named || joined && (end == 0 || value[0] == '/')) {
				value = value[:end]
			}
			if leavesSegment(value) {
				return nil, placeholderError{name, "is in the path, and its value has ?, #, a dot segment or another placeholder"}
			}
		}
		r.URL.RawPath = spelling.Path(r.URL) // or a | in another parameter would undo the escapes
		return p(ctx, r)
	}
}

// requiringValues refuses a call whose URL still lacks a field of an earlier response, or whose
// path lacks a claim. Otherwise all such requests would share one record.
func requiringValues(env *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	var names []string
	for _, m := range routing.Param.FindAllStringSubmatch(remote.URLPattern, -1) {
		if responseParam.MatchString(m[1]) || isClaim(m[1]) && slices.Contains(pathParams(remote), m[1]) {
			names = append(names, m[1])
		}
	}
	if names == nil {
		return p
	}
	noField := "has no value: the earlier response lacks this field after its target, allow, deny, mapping and group, or it is null"
	if e := env.EndpointOf(remote); e != nil && proxyblock.CallsInParallel(e) {
		noField = "has no value, because the endpoint's proxy block does not say sequential"
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		for _, name := range names {
			why := noField
			if isClaim(name) {
				why = "has no value: the request has no token with this claim at its top level"
			}
			switch value, ok := r.Params[name]; {
			case r.URL == nil: // a script has set an invalid one
			case !ok && strings.Contains(r.URL.Path+r.URL.RawQuery, "{{."+name+"}}"), value == proxyblock.Null && strings.Contains(r.URL.Path, value):
				return nil, placeholderError{name, why}
			}
		}
		return p(ctx, r)
	}
}

// asWritten undoes the capital that Lura gives to the parameter of a response.
func asWritten(param string) string {
	return responseParam.ReplaceAllStringFunc(param, strings.ToLower)
}

// placeholderError says why a parameter of a url_pattern cannot be filled in.
type placeholderError struct{ param, why string }

func (e placeholderError) Error() string {
	return "{" + asWritten(e.param) + "} of url_pattern " + e.why
}

// Unwrap serves errors.Is.
func (placeholderError) Unwrap() error { return request.ErrPlaceholder }

// StatusCode returns the status that Lura sends to the client.
func (placeholderError) StatusCode() int { return http.StatusBadRequest }

// leavesSegment reports whether a value in a path would end the path, climb out of its place,
// or have Lura put another value there.
func leavesSegment(value string) bool {
	if strings.ContainsAny(value, "?#") || spelling.Climbs(value) || strings.Contains(value, "{{.Resp") || strings.Contains(value, "{{.JWT.") {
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

// refusingDots stands in for checkParams where that is turned off, if a check of e reads the path.
// The router serves /admin/../users by /admin/{id}/users, and the check would judge /users.
func (b *builder) refusingDots(_ *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	reads := func(extra config.ExtraConfig) bool { return table.Has(extra, module.AnyLevel, module.ReadsPath) }
	if !b.router.DisablePathDecoding || !reads(b.Config.ExtraConfig) && !reads(e.ExtraConfig) &&
		!slices.ContainsFunc(e.Backend, func(r *config.Backend) bool { return reads(r.ExtraConfig) }) {
		return nil
	}
	return func(c *gin.Context) {
		if slices.ContainsFunc(c.Params, func(p gin.Param) bool { return p.Value == "." || spelling.Climbs(p.Value) }) {
			request.Fail(c, reason.BadRequest, errors.New("a path parameter is a dot segment"))
			c.AbortWithStatus(http.StatusBadRequest)
		}
	}
}
