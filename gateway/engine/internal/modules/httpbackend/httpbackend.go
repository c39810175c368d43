// Package httpbackend is the module of backend/http and backend/http/client, which say what becomes
// of the errors and redirects of a backend.
package httpbackend

import (
	"net/http"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

const clientName, sideEffectsName, asPathName = "backend/http/client", "@side_effects", "@as_path"

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "backend/http", Library: client.Namespace, Levels: module.AtBackend, Shape: errorsShape{}, Exact: true, FaultUnlessStored: true,
		Note:    "`return_error_details`, `return_error_code`",
		Preview: module.Contained, Traits: module.Fast,
		Check: errorsPitfalls,
	}, {
		Name: "backend/http/client", Levels: module.AtBackend, Shape: clientShape{}, Exact: true, FaultUnlessStored: true,
		EnterpriseKeys: []string{"client_tls", "proxy_address"},
		Note:           "`send_body_on_redirect`, and Enterprise's [`no_redirect`](routes.md#redirects)",
		Preview:        module.Contained, Traits: module.Fast,
	}, {
		Name: sideEffectsName, Levels: module.AtBackend, Preview: module.Contained, Traits: module.Fast, Check: checkSideEffects,
		Note: "Marks a backend whose GETs change something. [Previews](preview.md#reads-with-side-effects) and retries treat them as writes.",
	}, {
		Name: asPathName, Levels: module.AtEndpoint, Preview: module.Contained, Traits: module.Fast, Check: checkAsPath,
		Note: "Lists the [placeholders that hold a path](routes.md#values-in-a-url_pattern), such as `JWT.org` or `resp0_more`. A claim then keeps its slashes and escapes, and a link its query.",
	}},
}

type errorsShape struct {
	Details string `json:"return_error_details"`
	Code    bool   `json:"return_error_code"`
}

type clientShape struct {
	SendBody   bool `json:"send_body_on_redirect"`
	NoRedirect bool `json:"no_redirect"`
}

func errorsPitfalls(s *module.Survey, path string, _ module.Level, block any) {
	m, _ := block.(map[string]any)
	if _, details := m["return_error_details"]; details && m["return_error_code"] == true {
		s.Warn(path+"/return_error_code", "return_error_code is ignored while the block has the key return_error_details, as in KrakenD")
	}
}

func checkSideEffects(s *module.Survey, path string, l module.Level, value any) {
	if l != module.AtBackend {
		s.Warn(path, "@side_effects is ignored here; move it to the extra_config of a backend")
	} else if _, isBool := value.(bool); !isBool {
		s.Warn(path, "@side_effects should be true or false; any other value counts as true")
	}
}

func checkAsPath(s *module.Survey, path string, l module.Level, value any) {
	if l == module.AtEndpoint && module.Decode(value, new([]string)) != nil {
		s.Advise(path, `@as_path has no effect unless it lists placeholders, as in ["JWT.org"]`)
	}
}

// HoldsPath reports whether the @as_path of e lists a parameter. decided says that e has such a list. e may be nil.
func HoldsPath(e *config.EndpointConfig, param string) (listed, decided bool) {
	var names []string
	if e != nil {
		_ = module.Decode(e.ExtraConfig[asPathName], &names) // the survey gives advice
	}
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(strings.Trim(name, "{}"), param) }), names != nil
}

// HasSideEffects reports whether a backend is marked so that its reads must not be repeated.
func HasSideEffects(remote *config.Backend) bool {
	value, marked := remote.ExtraConfig[sideEffectsName]
	return marked && value != false
}

// RedirectPolicy reads no_redirect, which is on by default for the catch-all. Nil is the default policy, which follows redirects.
func RedirectPolicy(env *module.Env, remote *config.Backend) func(*http.Request, []*http.Request) error {
	settings, path, _ := env.Block(remote, clientName)
	block, _ := settings.(map[string]any)
	keep, set := block["no_redirect"].(bool)
	if e := env.EndpointOf(remote); !set && e != nil {
		keep = routing.IsCatchAll(e)
	}
	if !keep && !env.Upgrades(env.EndpointOf(remote)) {
		return nil
	}
	if remote.Encoding != encoding.NOOP {
		env.Warn(path+"/no_redirect", "a redirect reaches the client only if the endpoint's output_encoding is no-op; here it fails the call")
	}
	return routing.KeepRedirect
}

// PassRedirects sets no_redirect for a backend that has no settings for its client.
func PassRedirects(remote *config.Backend) {
	if remote.ExtraConfig[clientName] == nil {
		remote.ExtraConfig[clientName] = map[string]any{"no_redirect": true}
	}
}

// KeepsBodies reports whether Lura copies a request's body, to send it again after a redirect.
func KeepsBodies(remote *config.Backend) bool {
	block, _ := remote.ExtraConfig[clientName].(map[string]any)
	return block["send_body_on_redirect"] == true
}
