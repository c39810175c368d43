package quota

import (
	"fmt"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
)

// adviseOnSkipped names each entry of skip_paths that hides requests of e, which has a quota.
func adviseOnSkipped(env *module.Env, e *config.EndpointConfig) {
	paths, place := otel.SkipPaths(env)
	advised := module.Once(env, func(*module.Env) advisedPaths { return advisedPaths{} })
	for i, entry := range paths {
		if path, _ := entry.(string); !advised[i] && skips(path, e.Endpoint) {
			advised[i] = true
			env.Advise(fmt.Sprintf("%s/%d", place, i),
				"requests to this path are charged to a quota, but are missing from the usage of consumers and from budgets; remove it from skip_paths to bill them")
		}
	}
}

// advisedPaths has indexes of skip_paths.
type advisedPaths map[int]bool

// skips reports whether an entry of skip_paths has a path that a route matches. An entry that
// ends with a slash stands for all paths below it.
func skips(entry, route string) bool {
	if !strings.HasPrefix(entry, "/") {
		return false
	}
	have, want := strings.Split(entry[1:], "/"), strings.Split(strings.TrimPrefix(route, "/"), "/")
	for i, segment := range have {
		switch {
		case i == len(want):
			return false
		case strings.HasPrefix(want[i], "*"), segment == "" && i == len(have)-1:
			return true
		case segment != want[i] && !strings.HasPrefix(want[i], ":"):
			return false
		}
	}
	return len(have) == len(want)
}
