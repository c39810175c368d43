// Package proxyblock is the module of the proxy block, which says how the backends of an endpoint
// are called and combined. Lura does most of it.
package proxyblock

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "proxy", Library: proxy.Namespace, Levels: module.AtEndpoint | module.AtBackend, Shape: shape{}, Exact: true, FaultUnlessStored: true,
		EnterpriseKeys: []string{"decompress_gzip"},
		Note:           "[`strategy`](#several-backends), force_sandboxed_request, sequential, static, shadow, flatmap_filter, combiner, and Enterprise's `max_payload`",
		Preview:        module.Contained,
		Check:          proxyPitfalls, StreamObstacle: proxyObstacle, FastIf: onlyBoundsPayload,
		Help: map[string]string{
			"strategy":                "How several backends are called: parallel (the default), sequential, or fallback, which calls the next one only after a failure.",
			"force_sandboxed_request": "Gives each backend a copy of the request, so that its scripts and modifiers do not affect the others.",
		},
	}},
}

// The values of strategy in an endpoint's proxy block. They say how its backends are called.
const (
	parallel   = "parallel"
	sequential = "sequential"
	fallback   = "fallback"
)

func isStrategy(v any) bool { return v == parallel || v == sequential || v == fallback }

// TranslateStrategy sets the key sequential, which is all that Lura knows, from its successor.
func TranslateStrategy(extra config.ExtraConfig) {
	if block, _ := extra[proxy.Namespace].(map[string]any); isStrategy(block["strategy"]) {
		block = maps.Clone(block) // the document has the same map
		block[sequential] = block["strategy"] == sequential
		extra[proxy.Namespace] = block
	}
}

// fallsBack reports whether e calls a backend only after the one before has failed. Lura builds
// the shadows of an endpoint as an endpoint of their own, and each of them gets every request.
func fallsBack(e *config.EndpointConfig) bool {
	return HasFallback(e) && !slices.ContainsFunc(e.Backend, routing.IsShadow)
}

func strategyPitfalls(s *module.Survey, path string, l module.Level, block any) {
	m, _ := block.(map[string]any)
	switch strategy := m["strategy"]; {
	case krakendfile.MeansOff(strategy):
	case l == module.AtBackend:
		s.Refuse(path+"/strategy", "strategy has no effect here; move it to the proxy block of the endpoint")
	case module.IsReference(strategy):
	case !isStrategy(strategy):
		s.Refuse(path+"/strategy", "want the strategy parallel, sequential or fallback, found %s", module.JSONText(strategy))
	case m[sequential] == true && strategy != sequential:
		s.Warn(path+"/sequential", "sequential is ignored, because the block has a strategy")
	}
}

// Factory builds the proxies of endpoints from those that newBackend builds.
func Factory(env *module.Env, newBackend proxy.BackendFactory) proxy.Factory {
	return proxy.NewShadowFactory(wholeBodies(combining(env, newBackend)))
}

// CallsInParallel reports whether e calls several backends at once.
func CallsInParallel(e *config.EndpointConfig) bool {
	return !IsSequence(e) && !HasFallback(e) &&
		len(slices.DeleteFunc(slices.Clone(e.Backend), routing.IsShadow)) > 1
}

// HasFallback reports whether the strategy of e is fallback.
func HasFallback(e *config.EndpointConfig) bool {
	return routing.ProxySetting(e.ExtraConfig, "strategy") == fallback
}

// combining combines the backends of an endpoint by its strategy.
func combining(env *module.Env, newBackend proxy.BackendFactory) proxy.Factory {
	return proxy.FactoryFunc(func(e *config.EndpointConfig) (proxy.Proxy, error) {
		switch len(e.Backend) {
		case 0: // all are shadows
			return nil, proxy.ErrNoBackends
		case 1:
			return proxy.NewStaticMiddleware(env.Lura, e)(newBackend(e.Backend[0])), nil
		}
		apart := fallsBack(e) || !krakendfile.MeansOff(routing.ProxySetting(e.ExtraConfig, "force_sandboxed_request"))
		var backends []proxy.Proxy
		for _, remote := range e.Backend {
			p := newBackend(remote)
			if apart {
				p = sandboxed(p)
			}
			backends = append(backends, p)
		}
		combine := firstSuccess
		if IsSequence(e) {
			combine = sequence(env, e)
		} else if !fallsBack(e) {
			combine = proxy.NewMergeDataMiddleware(env.Lura, e)
		}
		return proxy.NewStaticMiddleware(env.Lura, e)(proxy.NewFlatmapMiddleware(env.Lura, e)(combine(backends...))), nil
	})
}

// firstSuccess calls backends in turn until one succeeds or the request ends. It returns the
// result of the last one that it has called.
func firstSuccess(backends ...proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (resp *proxy.Response, err error) {
		for _, call := range backends {
			resp, err = call(ctx, r)
			if ctx.Err() != nil || err == nil && resp != nil && resp.IsComplete && resp.Metadata.StatusCode < http.StatusBadRequest {
				break
			}
		}
		return resp, err
	}
}

// sandboxed gives p a copy of the request, so that other backends do not see its changes.
func sandboxed(p proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		own := r.Clone()
		own.Headers, own.Query, own.Params = proxy.CloneRequestHeaders(r.Headers), proxy.CloneRequestHeaders(r.Query), proxy.CloneRequestParams(r.Params)
		if whole, ok := r.Body.(wholeBody); ok { // Lura has copied any other body
			own.Body = wholeBody{bytes.NewReader(whole.data), whole.data}
		}
		return p(ctx, &own)
	}
}

// wholeBody is a body of which each backend gets its own reader.
type wholeBody struct {
	*bytes.Reader
	data []byte
}

// Close rewinds it: before each backend of a sequence, Lura makes a copy by
// reading and closing it.
func (w wholeBody) Close() error {
	w.Reader.Reset(w.data)
	return nil
}

// wholeBodies reads the body once for the several backends of an endpoint. Lura
// does so in a merge if the method of one is not GET or HEAD, and else has them
// share one reader, so that each gets a part.
func wholeBodies(next proxy.Factory) proxy.Factory {
	return proxy.FactoryFunc(func(e *config.EndpointConfig) (proxy.Proxy, error) {
		p, err := next.New(e)
		if err != nil || len(e.Backend) < 2 {
			return p, err
		}
		for _, remote := range e.Backend {
			if m := strings.ToUpper(remote.Method); m != http.MethodGet && m != http.MethodHead && !fallsBack(e) {
				return p, nil
			}
		}
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			if r.Body != nil && r.Body != http.NoBody {
				data, err := io.ReadAll(r.Body)
				if err != nil {
					return nil, fmt.Errorf("read the request's body: %w", err)
				}
				r.Body = wholeBody{bytes.NewReader(data), data}
			}
			return p(ctx, r)
		}, nil
	})
}

// OwnBodies gives each backend its reader of a wholeBody.
func OwnBodies(_ *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if whole, ok := r.Body.(wholeBody); ok {
			r.Body = io.NopCloser(bytes.NewReader(whole.data))
		}
		return p(ctx, r)
	}
}

func proxyObstacle(block any) string {
	m, _ := block.(map[string]any)
	for _, key := range []string{"flatmap_filter", "static"} {
		if !krakendfile.MeansOff(m[key]) {
			return key
		}
	}
	return ""
}

func onlyBoundsPayload(block any) bool {
	m, _ := block.(map[string]any)
	return len(m) == 1 && m[routerblock.KeyMaxPayload] != nil
}

type shape struct {
	Strategy   any      `json:"strategy"` // see strategyPitfalls
	Sandboxed  any      `json:"force_sandboxed_request"`
	Sequential bool     `json:"sequential"`
	Propagated []string `json:"sequential_propagated_params"`
	Flatmap    []struct {
		Type string `json:"type"`
		Args []any  `json:"args"`
	} `json:"flatmap_filter"`
	Static struct {
		Data     map[string]any `json:"data"`
		Strategy string         `json:"strategy"`
	} `json:"static"`
	Combiner      string `json:"combiner"`
	Shadow        bool   `json:"shadow"`
	ShadowTimeout string `json:"shadow_timeout"`
	MaxPayload    any    `json:"max_payload"` // see routerblock.MaxPayload
}

func proxyPitfalls(s *module.Survey, path string, l module.Level, block any) {
	routerblock.CheckPayload(s, path, l, block)
	strategyPitfalls(s, path, l, block)
	flatmapPitfalls(s, path, block)
}

func flatmapPitfalls(s *module.Survey, path string, block any) {
	var c shape
	_ = module.Decode(block, &c) // like Lura, it skips wrong types and decodes the rest
	for i, op := range c.Flatmap {
		at := fmt.Sprintf("%s/flatmap_filter/%d", path, i)
		switch op.Type {
		case "del":
		case "move", "append":
			if len(op.Args) < 2 { // Lura would panic on each response
				s.FaultUnlessStored(at, "%s needs two args: a source and a target", krakendfile.Known(op.Type))
			}
		default:
			s.Mistake(at, "the operation is ignored unless its type is move, append or del: found %q", op.Type)
		}
	}
}
