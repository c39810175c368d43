package graphql

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/client/graphql"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// placeholderKey matches the keys of parameters, and not a variable that holds JSON as text.
var placeholderKey = regexp.MustCompile(`^[\w.:/-]+$`)

// advise names the settings of a block that never reach the backend.
func advise(env *module.Env, remote *config.Backend) {
	var o graphql.Options
	path, ok := env.Read(remote, graphql.Namespace, &o)
	if !ok {
		return
	}
	if strings.EqualFold(string(o.Method), http.MethodGet) {
		env.Advise(path+"/method", "with the method GET, the backend does not get the GraphQL query, as in KrakenD; use POST")
	}
	for _, name := range slices.Sorted(maps.Keys(o.Variables)) {
		key, _ := parameterKey(o.Variables[name])
		at := path + "/variables/" + krakendfile.EscapePointer(name)
		switch {
		case !placeholderKey.MatchString(key):
		case strings.EqualFold(string(o.Type), string(graphql.OperationMutation)):
			env.Advise(at, "a mutation sends this placeholder as text, as in KrakenD; have the client send the variable in its body: found %s", o.Variables[name])
		case !hasParameter(env, env.EndpointOf(remote), key):
			env.Advise(at, "this variable is sent as an empty text, as in KrakenD, unless a script sets it; name it in the endpoint's path, in a url_pattern or in sequential_propagated_params: found %s", o.Variables[name])
		}
	}
}

// hasParameter reports whether the requests of e get a parameter. e may be nil.
func hasParameter(env *module.Env, e *config.EndpointConfig, key string) bool {
	if e == nil {
		return false
	}
	names := strings.Split(routing.Template(e.Endpoint), "/")
	names = slices.DeleteFunc(names, func(segment string) bool { return !strings.HasPrefix(segment, "{") })
	propagated, _ := routing.ProxySetting(e.ExtraConfig, "sequential_propagated_params").([]any)
	for _, name := range propagated {
		names = append(names, fmt.Sprint(name))
	}
	for _, remote := range e.Backend {
		for _, p := range env.Pattern(remote).Placeholders {
			names = append(names, p.Key)
		}
	}
	return (&urlpattern.Placeholder{Key: key}).In(names)
}
