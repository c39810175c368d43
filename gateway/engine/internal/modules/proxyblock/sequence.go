package proxyblock

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// Lura calls the backends of a sequence, but this file fills in their placeholders. Lura would take
// a field of the same name from an outer object or a later response, and round a script's numbers.

const keyPropagated = "sequential_propagated_params"

// Null is the value of a placeholder whose field is null, as in KrakenD.
const Null = "<nil>"

var fieldParam = regexp.MustCompile(`[Rr]esp(\d+)_?([\w.-]*)`)

// A field is a part of a response that later backends get as a parameter.
type field struct {
	param string
	path  []string
}

// paramsKey leads from the context of a sequence to the parameters of its request.
type paramsKey struct{}

func isSequence(e *config.EndpointConfig) bool {
	return routing.ProxySetting(e.ExtraConfig, sequential) == true
}

// sequence returns what combines the backends of e.
func sequence(env *module.Env, e *config.EndpointConfig) proxy.Middleware {
	fields, rest := takeFields(e)
	return func(backends ...proxy.Proxy) proxy.Proxy {
		for i := range len(backends) - 1 {
			backends[i] = supplying(fields[i], backends[i])
		}
		merge := proxy.NewMergeDataMiddleware(env.Lura, rest)(backends...)
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			return merge(context.WithValue(ctx, paramsKey{}, r.Params), r)
		}
	}
}

// takeFields returns the fields that e needs of each backend, and a copy of e that names none.
func takeFields(e *config.EndpointConfig) (map[int][]field, *config.EndpointConfig) {
	fields, rest := map[int][]field{}, new(*e)
	take := func(name any) bool {
		m := fieldParam.FindStringSubmatch(fmt.Sprint(name))
		if m == nil || m[2] == "" { // Lura passes on a whole body
			return false
		}
		i, _ := strconv.Atoi(m[1])
		fields[i] = append(fields[i], field{"Resp" + m[1] + "_" + m[2], strings.Split(m[2], ".")})
		return true
	}
	rest.Backend = nil
	for _, remote := range e.Backend {
		for _, m := range routing.Param.FindAllStringSubmatch(remote.URLPattern, -1) {
			take(m[1])
		}
		rest.Backend = append(rest.Backend, &config.Backend{Method: remote.Method})
	}
	block, _ := e.ExtraConfig[proxy.Namespace].(map[string]any)
	propagated, _ := block[keyPropagated].([]any)
	block = maps.Clone(block)
	block[keyPropagated] = slices.DeleteFunc(slices.Clone(propagated), take)
	rest.ExtraConfig = config.ExtraConfig{proxy.Namespace: block}
	return fields, rest
}

// supplying adds the fields that a response of p has to the parameters of its sequence.
func supplying(fields []field, p proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := p(ctx, r)
		if err != nil || resp == nil {
			return resp, err
		}
		params := ctx.Value(paramsKey{}).(map[string]string)
		for _, f := range fields {
			if v, ok := f.in(resp.Data); ok {
				params[f.param] = paramText(v)
			}
		}
		return resp, nil
	}
}

func (f field) in(v any) (_ any, ok bool) {
	for _, name := range f.path {
		object, _ := v.(map[string]any)
		if v, ok = object[name]; !ok {
			break
		}
	}
	return v, ok
}

func paramText(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case []any:
		items := make([]string, len(v))
		for i := range v {
			items[i] = paramText(v[i])
		}
		return strings.Join(items, ",")
	}
	return fmt.Sprint(v)
}
