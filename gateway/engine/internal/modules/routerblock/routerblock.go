// Package routerblock is the module of the router block. The engine reads most of its settings
// itself, because they configure the router.
package routerblock

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	luragin "github.com/luraproject/lura/v2/router/gin"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/private"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "router", Library: luragin.Namespace, Aliases: []string{"github.com/luraproject/lura/router/gin"}, Levels: module.AtService, Shape: Config{},
		Unread:         []module.Unread{module.Ignore("only @compress in the extra_config of the service turns compression on", "disable_gzip", "gzip_profile")},
		EnterpriseKeys: []string{"decompress_gzip"},
		Note:           "all keys, `error_body` included, and Enterprise's `max_payload`",
		Preview:        module.Contained,
		Check:          CheckPayload,
		Own: []module.Key{
			{Name: "@fast_path", Help: "false turns the [fast path](fast-path.md) off."},
			{Name: "@memory_limits", Help: "The [limits](limits.md) on the memory of bodies, caches, clients and connections."},
			{Name: "@user_agent", Help: "The User-Agent that backends get."},
			{Name: "@node_health_path", Help: "A second path of the health endpoint. A node sets it from the health_path of its own file."},
		},
	}},
	Setup: setUp,
	Steps: []module.Step{{Phase: module.Introduce, Proxy: named}},
}

// Config is the router block of extra_config.
//
// Source: luraproject/lura router/gin/engine.go, whose type is not exported.
type Config struct {
	DisableRedirectTrailingSlash  bool     `json:"disable_redirect_trailing_slash"`
	DisableRedirectFixedPath      bool     `json:"disable_redirect_fixed_path"`
	DisableHandleMethodNotAllowed bool     `json:"disable_handle_method_not_allowed"`
	ForwardedByClientIP           *bool    `json:"forwarded_by_client_ip"`
	RemoteIPHeaders               []string `json:"remote_ip_headers"`
	TrustedProxies                []string `json:"trusted_proxies"`
	AppEngine                     bool     `json:"app_engine"`
	MaxMultipartMemory            int64    `json:"max_multipart_memory"`
	RemoveExtraSlash              bool     `json:"remove_extra_slash"`
	LoggerSkipPaths               []string `json:"logger_skip_paths"`
	AutoOptions                   bool     `json:"auto_options"`
	ReturnErrorMsg                bool     `json:"return_error_msg"`
	DisableHealth                 bool     `json:"disable_health"`
	HealthPath                    string   `json:"health_path"`
	NodeHealthPath                string   `json:"@node_health_path"` // set by krakendfile.Merge
	DisableAccessLog              bool     `json:"disable_access_log"`
	DisablePathDecoding           bool     `json:"disable_path_decoding"`
	HideVersionHeader             bool     `json:"hide_version_header"`
	UseH2C                        bool     `json:"use_h2c"`
	MaxPayload                    any      `json:"max_payload"` // see MaxPayload

	Limits Limits `json:"@memory_limits"`
	// ErrorBody is KrakenD's own addition, for requests that match nothing.
	ErrorBody struct {
		NotFound         any `json:"404"`
		MethodNotAllowed any `json:"405"`
	} `json:"error_body"`
}

func (r Config) healthPath() string { return cmp.Or(r.HealthPath, "/__health") }

// HealthPaths adds the path of the node's own file, if that is another.
func (r Config) HealthPaths() []string {
	return slices.Compact([]string{r.healthPath(), cmp.Or(r.NodeHealthPath, r.healthPath())})
}

// Of reads the router block. As in Lura, a block that does not fit
// is no block; the build says so as a fault (Read).
func Of(e config.ExtraConfig) Config {
	r, err := Read(e)
	if err != nil {
		return Config{}
	}
	return r
}

// Read reads the router block.
func Read(e config.ExtraConfig) (r Config, err error) {
	block, ok := e[luragin.Namespace]
	if !ok {
		return r, nil
	}
	if err := module.Decode(block, &r); err != nil {
		return r, fmt.Errorf("extra_config \"router\": %w", err)
	}
	if m, _ := block.(map[string]any); m["error_body"] != nil { // Decode has rounded its numbers
		err = exactjson.Unmarshal([]byte(module.JSONText(m["error_body"])), &r.ErrorBody)
	}
	return r, err
}

// UsesDefaultProxies reports whether the router reads the client's address from headers, but lists no proxies.
func (r Config) UsesDefaultProxies() bool {
	readsHeaders := r.ForwardedByClientIP == nil || *r.ForwardedByClientIP
	return readsHeaders && len(r.TrustedProxies) == 0
}

// ClientProxies returns whom a build believes about the client's address. That is Proxies, and by default the peers
// in private networks.
func (r Config) ClientProxies(env *module.Env) telemetry.Proxies {
	p := r.Proxies()
	if r.UsesDefaultProxies() && !env.TrustsEveryPeer {
		p.Trusted = private.Networks
	}
	return p
}

// Proxies returns the proxies that the router lists. The engine reports the entries that are neither an address nor
// a network.
func (r Config) Proxies() telemetry.Proxies {
	if f := r.ForwardedByClientIP; f != nil && !*f {
		return telemetry.Proxies{}
	}
	p := telemetry.Proxies{Headers: r.RemoteIPHeaders}
	if len(p.Headers) == 0 {
		p.Headers = []string{"X-Forwarded-For", "X-Real-Ip"} // gin's defaults
	}
	for _, s := range r.TrustedProxies {
		network, _ := netip.ParsePrefix(s) // an invalid one contains nothing
		if a, err := netip.ParseAddr(s); err == nil {
			network = netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen())
		}
		p.Trusted = append(p.Trusted, network)
	}
	return p
}

// KeyFastPath stands in the router block; false turns the fast path off.
const KeyFastPath = "@fast_path"

// FastPath reads KeyFastPath, which is on by default.
func FastPath(service config.ExtraConfig) (on, valid bool) {
	block, _ := service[luragin.Namespace].(map[string]any)
	v, set := block[KeyFastPath]
	if !set {
		return true, true
	}
	on, valid = v.(bool)
	return on, valid
}

// servesGET reports whether the configuration has an endpoint of its own for GET on path.
func servesGET(env *module.Env, path string) bool {
	return slices.ContainsFunc(env.Config.Endpoints, func(e *config.EndpointConfig) bool {
		return e.Endpoint == path && strings.EqualFold(e.Method, http.MethodGet)
	})
}

// ServedHealthPaths returns the paths at which the health endpoint responds.
func (r Config) ServedHealthPaths(env *module.Env) (paths []string) {
	if !r.DisableHealth {
		paths = []string{r.healthPath()}
	}
	if path := r.NodeHealthPath; path != "" && !slices.Contains(paths, path) && !servesGET(env, path) {
		paths = append(paths, path)
	}
	return paths
}

func setUp(env *module.Env) {
	module.Once(env, readUserAgent)
	if _, valid := FastPath(env.Config.ExtraConfig); !valid {
		_, path, _ := env.Block(nil, "router")
		env.Fault(path+"/"+KeyFastPath, "want true or false")
	}
}
