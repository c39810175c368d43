// Package responseheaders is the module of modifier/response-headers, which changes the headers of
// responses just before they are sent.
package responseheaders

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const name = "modifier/response-headers"

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: name, Levels: module.AtService | module.AtEndpoint, Enterprise: true, Shape: edits{}, Preview: module.Contained, Traits: module.Fast,
		Note: "[changes the headers](responses.md#response-headers) of all responses, also of rejections. An endpoint's block follows the service's",
	}},
	Steps: []module.Step{{Phase: module.EditHeaders, Server: forService}, {Phase: module.Count, Filter: forEndpoint}},
}

// edits are in the order in which they apply.
type edits struct {
	Delete  []string            `json:"delete"`
	Replace map[string][]string `json:"replace"`
	Add     map[string][]string `json:"add"`
	Rename  map[string]string   `json:"rename"`
}

type edit = func(http.Header)

// read returns the edits of an endpoint, or of the service if owner is nil.
func read(env *module.Env, owner any) (list []edit) {
	var e edits
	path, ok := env.Read(owner, name, &e)
	if !ok {
		return nil
	}
	canonical := func(header string, values ...string) string {
		env.CheckHeaders(path, header)
		if !httpguts.ValidHeaderFieldValue(strings.Join(values, "")) {
			env.Fault(path, "remove the line break or control character from the value of this header: %s", header)
		}
		return http.CanonicalHeaderKey(header)
	}
	for _, header := range e.Delete {
		key := canonical(header)
		list = append(list, func(h http.Header) { h[key] = nil }) // nil also keeps net/http from adding Date
	}
	for _, header := range headersOf(e.Replace) {
		key := canonical(header, e.Replace[header]...)
		list = append(list, func(h http.Header) { h[key] = slices.Clone(e.Replace[header]) })
	}
	for _, header := range headersOf(e.Add) {
		key := canonical(header, e.Add[header]...)
		list = append(list, func(h http.Header) { h[key] = slices.Concat(h[key], e.Add[header]) })
	}
	for _, header := range headersOf(e.Rename) {
		from, to := canonical(header), canonical(e.Rename[header])
		list = append(list, func(h http.Header) {
			if values := h[from]; values != nil {
				h[from], h[to] = nil, values
			}
		})
	}
	return list
}

func headersOf[V any](m map[string]V) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), krakendfile.IsComment)
}

func forService(env *module.Env) func(http.Handler) http.Handler {
	list := slices.Clip(read(env, nil))
	if list == nil && !slices.ContainsFunc(env.Config.Endpoints, func(e *config.EndpointConfig) bool { return e.ExtraConfig[name] != nil }) {
		return nil
	}
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			next.ServeHTTP(&editor{request.Writer{ResponseWriter: w}, list}, r)
		})
	}
}

func forEndpoint(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	list := read(env, e)
	if list == nil {
		return nil
	}
	return func(c *gin.Context) {
		if w, ok := request.FindWriter[*editor](c.Writer); ok {
			w.pending = append(w.pending, list...)
		}
	}
}

type editor struct {
	request.Writer
	pending []edit
}

// WriteHeader applies the edits; gin always calls it.
func (w *editor) WriteHeader(status int) {
	for _, apply := range w.pending {
		apply(w.Header())
	}
	w.pending = nil
	w.ResponseWriter.WriteHeader(status)
}
