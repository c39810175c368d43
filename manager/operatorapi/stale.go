package operatorapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// secretRoutes respond with configurations or the control state. A manager that is cut off
// refuses them, because the caller's token may have been revoked since.
var secretRoutes = []string{
	"GET /v1/backup", "GET /v1/configs/{sha256}", "GET /v1/groups/{group}/revisions/{n}", "GET /v1/groups/{group}/diff",
	"GET /v1/groups/{group}/config", "GET /v1/groups/{group}/sources", "GET /v1/groups/{group}/endpoints",
	"GET /v1/groups/{group}/endpoints/{method}/{path...}",
}

// cutOffSince returns since when this manager has been cut off from its group, or the zero time.
func (a *API) cutOffSince() time.Time {
	if a.Group == nil {
		return time.Time{}
	}
	return a.Group.CutOffSince()
}

// markingStale says in a header that the responses of h may be out of date.
func (a *API) markingStale(h httpkit.HandlerFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if since := a.cutOffSince(); !since.IsZero() {
			w.Header().Set(api.HeaderStale, since.UTC().Format(time.RFC3339))
		}
		return h(w, r)
	}
}

// checkFresh refuses a secret route while this manager is cut off.
func (a *API) checkFresh(rt Route) error {
	if !slices.Contains(secretRoutes, rt.Pattern) || a.cutOffSince().IsZero() {
		return nil
	}
	return httpkit.Fail(http.StatusServiceUnavailable,
		"manager %s is cut off from its group and cannot check whether your token is still valid, so it does not send configurations or backups; use another manager", a.Name)
}

// withWarnings adds to the responses of the Prometheus API what their headers say about missing
// data. Grafana shows warnings, and reads no headers.
func withWarnings(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var warnings []string
		if since := w.Header().Get(api.HeaderStale); since != "" {
			warnings = append(warnings, "this manager has been cut off from its group since "+since+", and may lack the data of the other managers")
		}
		if times := w.Header().Values("Binnacle-Incomplete"); len(times) > 0 {
			warnings = append(warnings, "this manager lacks data for "+strings.Join(times, ", "))
		}
		if warnings == nil {
			h.ServeHTTP(w, r)
			return
		}
		r.Header.Del("Accept-Encoding") // the outermost handler compresses
		held := &heldBody{ResponseWriter: w, status: http.StatusOK}
		h.ServeHTTP(held, r)
		w.Header().Del("Content-Length")
		w.WriteHeader(held.status)
		_, _ = w.Write(addWarnings(held.body.Bytes(), warnings)) // the client may be gone
	})
}

// addWarnings returns a body that is no JSON object as it is.
func addWarnings(body []byte, warnings []string) []byte {
	var response map[string]json.RawMessage
	if json.Unmarshal(body, &response) != nil || response == nil {
		return body
	}
	var own []string
	_ = json.Unmarshal(response["warnings"], &own) // there may be none
	response["warnings"], _ = json.Marshal(append(warnings, own...))
	out, _ := json.Marshal(response) // all of it is valid JSON
	return out
}

// heldBody keeps a response back.
type heldBody struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

// WriteHeader implements http.ResponseWriter.
func (h *heldBody) WriteHeader(status int) { h.status = status }

// Write implements http.ResponseWriter.
func (h *heldBody) Write(p []byte) (int, error) { return h.body.Write(p) }
