package module

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/hopbyhop"
)

// CheckHeaders records a fault at path for each name that is not a header which a block may copy or set.
func (env *Env) CheckHeaders(path string, names ...string) {
	for _, name := range names {
		switch canonical := http.CanonicalHeaderKey(name); {
		case env.Unresolved(name):
		case !httpguts.ValidHeaderFieldName(name) || strings.Contains(name, "*"):
			env.Fault(path, "want the full name of a header: found %q", name)
		case hopbyhop.IsStandard(canonical) || canonical == "Content-Length" || canonical == "Host":
			env.Fault(path, "remove this header from the block, because the connection decides its value: found %q", name)
		}
	}
}
