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
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
)

// Lura calls the backends of a sequence, but this file finds the values of their placeholders. Lura
// would take a field of the same name from an outer object or a later response, and round a script's numbers.

const keyPropagated = "sequential_propagated_params"

var fieldParam = regexp.MustCompile(`[Rr]esp(\d+)_?([\w.-]*)`)

// A field is a part of a response that later backends get as a parameter.
type field struct {
	param string
	path  []string
}

// sequenceValues has the values that the next backend of one request can use.
type sequenceValues struct {
	params map[string]string
	types  urlpattern.Types
}

// valuesKey leads from the context of a sequence to its *sequenceValues.
type valuesKey struct{}

// IsSequence reports whether e calls each backend with the responses of the earlier ones.
func IsSequence(e *config.EndpointConfig) bool {
	return routing.ProxySetting(e.ExtraConfig, sequential) == true
}

// sequence returns what combines the backends of e.
func sequence(env *module.Env, e *config.EndpointConfig) proxy.Middleware {
	fields, rest := takeFields(env, e)
	return func(backends ...proxy.Proxy) proxy.Proxy {
		for i := range backends {
			backends[i] = supplying(fields[i], backends[i])
		}
		merge := proxy.NewMergeDataMiddleware(env.Lura, rest)(backends...)
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			return merge(context.WithValue(ctx, valuesKey{}, &sequenceValues{r.Params, request.Types(ctx)}), r)
		}
	}
}

// takeFields returns the fields that e needs of each backend, and a copy of e that names none.
func takeFields(env *module.Env, e *config.EndpointConfig) (map[int][]field, *config.EndpointConfig) {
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
		for _, p := range env.Pattern(remote).Placeholders {
			if p.Source == urlpattern.Response {
				fields[p.Backend] = append(fields[p.Backend], field{p.Key, strings.Split(p.Field, ".")})
			}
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

// supplying calls p with the values of its sequence, and adds the fields of the response to them.
func supplying(fields []field, p proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		values := ctx.Value(valuesKey{}).(*sequenceValues)
		if len(values.types) > 0 {
			ctx = request.WithTypes(ctx, values.types)
		}
		resp, err := p(ctx, r)
		if err != nil || resp == nil {
			return resp, err
		}
		for _, f := range fields {
			if v, ok := f.in(resp.Data); ok {
				text := paramText(v)
				values.params[f.param] = text
				values.types = values.types.With(f.param, text, v)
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
