package engine

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle/gateway/engine/direct"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/rawjson"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// The fast path is Lura's own stack with its costly parts replaced: the call of a
// backend (fastCall), the transport (package direct), the decoder and the render
// (package rawjson). This file decides which endpoints get them. See docs/reference/fast-path.md.

// What an endpoint and its backends may have on the fast path, beside blocks that are module.Fast.
// Nothing listed here reads the values of an answer. Whatever Lura or the engine learn later takes the
// plain path until somebody has checked it and added it.
var (
	fastKeys = []string{
		"endpoint", "method", "backend", "timeout", "cache_ttl", "concurrent_calls", "input_headers", "input_query_strings",
		"output_encoding", "host", "disable_host_sanitize", "url_pattern", "sd", "sd_scheme", "encoding", "is_collection",
		"target", "allow", "deny", "mapping", "group", module.ExtraConfig,
	}
	// fastEncodings are those of backends; fastRenders has those of endpoints.
	fastEncodings = []string{"", encoding.JSON, "fast-json", encoding.SAFE_JSON}
)

// PathChoice says whether an endpoint takes the fast path.
type PathChoice struct {
	Method, Endpoint string
	// PreventedBy are the keys that keep the endpoint on the plain path, such as
	// backend[0].encoding. With none it takes the fast path.
	PreventedBy []string
}

// PathChoices returns what a build decides for each endpoint of a configuration
// that has no faults, in the order of the file.
func PathChoices(s *krakendfile.Source) []PathChoice {
	cfg := read(s, krakendfile.ToCheck).Config
	choices := make([]PathChoice, len(cfg.Endpoints))
	for i, e := range cfg.Endpoints {
		choices[i] = PathChoice{strings.ToUpper(e.Method), routing.Template(e.Endpoint), preventsFastPath(cfg.ExtraConfig, e)}
	}
	return choices
}

// preventsFastPath returns the keys that keep an endpoint on the plain path.
func preventsFastPath(service config.ExtraConfig, e *config.EndpointConfig) []string {
	if on, _ := routerblock.FastPath(service); !on {
		return []string{module.ExtraConfig + ".router." + routerblock.KeyFastPath}
	}
	keys := unlistedKeys("", e, e.ExtraConfig)
	passes := e.OutputEncoding == encoding.NOOP || passesStream(e)
	if !passes && fastRenders[e.OutputEncoding] == nil {
		keys = append(keys, "output_encoding")
	}
	for i, remote := range e.Backend {
		prefix := fmt.Sprintf("backend[%d].", i)
		keys = append(keys, unlistedKeys(prefix, remote, remote.ExtraConfig)...)
		if !passes && !slices.Contains(fastEncodings, strings.ToLower(remote.Encoding)) {
			keys = append(keys, prefix+"encoding")
		}
	}
	return keys
}

// unlistedKeys returns what an endpoint or backend sets beyond the lists above.
// Comments and ignored blocks have no effect, and do not count.
func unlistedKeys(prefix string, owner any, extra config.ExtraConfig) (keys []string) {
	for field, value := range reflect.ValueOf(owner).Elem().Fields() {
		key := field.Tag.Get("mapstructure")
		if key != "" && key != "-" && !value.IsZero() && !slices.Contains(fastKeys, key) {
			keys = append(keys, prefix+key)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		n := cmp.Or(table.Find(name), &module.Namespace{Name: name})
		if !krakendfile.IsComment(name) && n.Support != module.Ignored && !n.Is(module.Fast) && (n.FastIf == nil || !n.FastIf(extra[name])) {
			keys = append(keys, prefix+module.ExtraConfig+"."+n.Name)
		}
	}
	return keys
}

// fastPath holds a build's decisions about the fast path.
type fastPath struct {
	transport *direct.Transport
	endpoints map[*config.Backend]*config.EndpointConfig // of the backends on the fast path
}

// chooseFastPath puts the endpoints that allow it on the fast path. It must run
// before the endpoints are built.
func (b *builder) chooseFastPath() {
	b.fast = fastPath{transport: direct.New(b.Transport), endpoints: map[*config.Backend]*config.EndpointConfig{}}
	b.OnRelease(b.fast.transport.Close)
	for _, e := range b.Config.Endpoints {
		if len(preventsFastPath(b.Config.ExtraConfig, e)) > 0 {
			continue
		}
		for _, remote := range e.Backend {
			b.fast.endpoints[remote] = e
		}
	}
}

// transportOf returns the innermost transport of a backend.
func (b *builder) transportOf(remote *config.Backend) http.RoundTripper {
	if b.fast.endpoints[remote] != nil {
		return b.fast.transport
	}
	return b.Transport
}

// decodesRaw reports whether a backend's answers are read by package rawjson.
// Another library's instrumentation is handed the answers, and may read them.
func (b *builder) decodesRaw(remote *config.Backend) bool {
	return b.fast.endpoints[remote] != nil && remote.Encoding != encoding.NOOP && b.other == nil
}

// decoderOf returns what decodes the answers of a backend.
func (b *builder) decoderOf(remote *config.Backend) encoding.Decoder {
	if !b.decodesRaw(remote) {
		return remote.Decoder
	}
	// Merging and json-collection look at the members of an answer, but not into a group.
	if e := b.fast.endpoints[remote]; remote.Group != "" || len(e.Backend) == 1 && e.OutputEncoding != "json-collection" {
		return rawjson.NewOpaqueDecoder(remote)
	}
	return rawjson.NewDecoder(remote)
}

// respond is Lura's handler of an endpoint.
func (b *builder) respond(_ *module.Env, e *config.EndpointConfig, p proxy.Proxy) gin.HandlerFunc {
	if slices.ContainsFunc(e.Backend, b.decodesRaw) { // the render must fit the decoders
		e = new(*e)
		e.OutputEncoding = fastRenderPrefix + e.OutputEncoding
	}
	return luragin.CustomErrorEndpointHandler(b.Lura, server.DefaultToHTTPError)(e, p)
}
