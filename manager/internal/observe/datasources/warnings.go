package datasources

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/observe/emptygroup"
)

// withWarnings adds to the responses of the Prometheus API what their headers say about missing
// data. Grafana shows warnings, and reads no headers.
func (a API) withWarnings(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var warnings []string
		if since := w.Header().Get(api.HeaderStale); since != "" {
			warnings = append(warnings, "this manager has been cut off from its group since "+since+", and may lack the data of the other managers")
		}
		if times := w.Header().Values("Binnacle-Incomplete"); len(times) > 0 {
			warnings = append(warnings, "this manager lacks data for "+strings.Join(times, ", "))
		}
		if a.HasLeftEmptyGroup() && emptygroup.InQuery(queryOf(r)) {
			warnings = append(warnings, "this query "+emptygroup.Warning)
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

// queryOf returns the PromQL of a call, and leaves its body to be read again.
func queryOf(r *http.Request) string {
	const maxFormBytes = 64 << 10 // A longer query gets no warning.

	head, _ := io.ReadAll(io.LimitReader(r.Body, maxFormBytes)) // The store reports an error.
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), r.Body), r.Body}
	form, _ := url.ParseQuery(string(head) + "&" + r.URL.RawQuery)
	return form.Get("query")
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
