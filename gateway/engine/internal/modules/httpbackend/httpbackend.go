// Package httpbackend is the module of backend/http and backend/http/client, which say what becomes
// of the errors and redirects of a backend.
package httpbackend

import (
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
)

const clientName, sideEffectsName, trustedRedirectsName = "backend/http/client", "@side_effects", "@trusted_redirects"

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
		Name: trustedRedirectsName, Levels: module.AtBackend, Preview: module.Contained, Traits: module.Fast, Check: checkTrustedRedirects,
		Note: "Lists further servers that get the headers which the gateway has added, if the backend [redirects](routes.md#redirects) to them.",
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

// HasSideEffects reports whether a backend is marked so that its reads must not be repeated.
func HasSideEffects(remote *config.Backend) bool {
	value, marked := remote.ExtraConfig[sideEffectsName]
	return marked && value != false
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
