package cors

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// Explain says why a browser would refuse a response to r, or returns "". path points at the setting
// to blame, or at the policy. e has served the request, and may be nil.
func Explain(env *module.Env, e *config.EndpointConfig, r *http.Request, response http.Header) (path, why string) {
	origin, method, asked := r.Header.Get("Origin"), r.Method, needingPreflight(r.Header)
	if isPreflight(r) {
		method = r.Header.Get("Access-Control-Request-Method")
		asked = strings.Fields(strings.ReplaceAll(strings.Join(r.Header["Access-Control-Request-Headers"], ","), ",", " "))
		e = endpointFinder(env)(method, r.URL)
	}
	c, path, ok := settingsOf(env, e)
	got := response[allowOrigin]
	granted := len(got) == 1 && (got[0] == "*" || got[0] == origin)
	asked = slices.DeleteFunc(asked, func(name string) bool {
		return len(c.AllowHeaders) == 0 || lists(c.AllowHeaders, "*") || lists(c.AllowHeaders, name)
	})
	switch cookies := r.Header["Cookie"] != nil; {
	case len(got) > 1:
		return path, "it has " + allowOrigin + " twice; remove it from the backend, or from the block that adds it"
	case !ok && !granted:
		return path, "the service has no such block"
	case !ok:
	case !granted && !blocks.AllowsOrigin(c.AllowOrigins, origin):
		if lists(c.AllowOrigins, origin+"/") {
			return path + "/allow_origins", "allow_origins has " + origin + "/ with a trailing slash; remove that"
		}
		return path + "/allow_origins", "allow_origins lacks " + origin
	case !granted && !lists(c.AllowMethods, method):
		return path + "/allow_methods", "allow_methods lacks " + method
	case !granted && !slices.Contains(c.AllowMethods, method):
		return path + "/allow_methods", "allow_methods has " + method + " in another case"
	case len(asked) > 0:
		return path + "/allow_headers", "allow_headers lacks " + words.And(asked)
	case !granted && isPreflight(r):
		return path, "Access-Control-Request-Headers is not as a browser writes it: in lower case, and sorted"
	case !granted:
		return path, "another block has removed or changed " + allowOrigin
	case cookies && response.Get(allowCredentials) != "true":
		return path + "/allow_credentials", "a request with cookies needs allow_credentials"
	case cookies && got[0] == "*":
		return path + "/allow_origins", "a request with cookies needs its origin in allow_origins, in place of *"
	}
	return path, ""
}

func lists(list []string, name string) bool {
	return slices.ContainsFunc(list, func(have string) bool { return strings.EqualFold(have, name) })
}

// needingPreflight returns the headers about which a browser would surely have asked first.
func needingPreflight(h http.Header) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h)), func(name string) bool {
		ofPage := strings.HasPrefix(name, "X-") && !strings.HasPrefix(name, "X-Forwarded-") && name != "X-Real-Ip"
		return !ofPage && name != "Authorization" && (name != "Content-Type" || !strings.Contains(h.Get(name), "json"))
	})
}
