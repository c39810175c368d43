package operatorapi

import (
	"net/http"
	"net/http/pprof"

	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// handleProfiles serves Go's runtime profiles of this manager.
func handleProfiles(w http.ResponseWriter, r *http.Request) error {
	switch r.URL.Path {
	case "/debug/pprof/profile":
		pprof.Profile(w, r)
	case "/debug/pprof/trace":
		pprof.Trace(w, r)
	case "/debug/pprof/cmdline":
		return httpkit.Fail(http.StatusNotFound, "the command line is not served, because it may hold secrets")
	default:
		pprof.Index(w, r)
	}
	return nil
}
