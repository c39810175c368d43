package authorizer

import (
	"maps"
	"net/http"
	"slices"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// PassOn adds headers to the input_headers of e.
func PassOn(e *config.EndpointConfig, names []string) {
	for _, name := range names {
		if len(e.HeadersToPass) == 0 {
			e.HeadersToPass = []string{"Content-Type"} // Lura's default
		}
		if name = http.CanonicalHeaderKey(name); !slices.Contains(e.HeadersToPass, name) && !slices.Contains(e.HeadersToPass, "*") {
			e.HeadersToPass = append(slices.Clip(e.HeadersToPass), name)
		}
	}
}

// Reserve returns a step that removes a client's copies of the headers that any endpoint fills.
// It covers all requests, because a backend cannot tell by which endpoint one has come.
func Reserve(fills func(*config.EndpointConfig) []string) module.Step {
	return module.Step{Phase: module.Reserve, Server: func(env *module.Env) func(http.Handler) http.Handler {
		reserved := http.Header{}
		for _, e := range env.Config.Endpoints {
			for _, name := range fills(e) {
				reserved.Set(name, "")
			}
		}
		spelling.RemoveHeaders(reserved, "Authorization", "Cookie")
		if len(reserved) == 0 { // other endpoints need these
			return nil
		}
		names := slices.Collect(maps.Keys(reserved))
		return func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				spelling.RemoveHeaders(r.Header, names...)
				next.ServeHTTP(w, r)
			})
		}
	}}
}
