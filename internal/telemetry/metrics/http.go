package metrics

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/httpstatus"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/promapi"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
)

// servedRoutes lists the supported calls of the Prometheus HTTP API, below the prefix.
// A name in braces matches one path element. The API also registers remote read,
// writes and deletion, some of which would panic here, so all other calls are refused
// first.
var servedRoutes = []string{
	"GET query", "POST query",
	"GET query_range", "POST query_range",
	"GET query_exemplars", "POST query_exemplars",
	"GET format_query", "POST format_query",
	"GET parse_query", "POST parse_query",
	"GET labels", "POST labels",
	"GET label/{name}/values",
	"GET series", "POST series",
	"GET metadata",
	"GET rules", "GET alerts",
	"GET status/buildinfo", "GET status/runtimeinfo", "GET status/flags", "GET status/config",
	"GET status/tsdb", "GET status/tsdb/blocks", "GET status/walreplay",
}

// maxForm bounds the body of a POST: queries are long at times, but not so.
const maxForm = 1 << 20

// answerWithin is the least time that a client has to read an answer.
const answerWithin = time.Minute

// Handler serves the Prometheus HTTP API below prefix, such as "/prometheus/api/v1".
// The caller authorizes requests. All clients share the limits of Options.Query
// fairly; see WithCaller.
func (s *Store) Handler(prefix string) http.Handler {
	prefix = "/" + strings.Trim(prefix, "/")
	v := s.view()
	api := promapi.Handler(prefix, promapi.Options{
		Engine: querylimit.Budgeted{Next: v.Engine, MaxSamples: s.opts.Query.MaxSamples}, Parser: s.parser, Lookback: lookback, Queryable: v.Queryable, Exemplars: v.Exemplars,
		DB: s.db, Registry: s.reg, Started: s.started, Retention: s.opts.Retention, Rules: s.opts.Rules, Log: s.log,
	})
	h := &handler{s: s, prefix: prefix + "/", api: api, places: newQuerySlots(s.opts.Query.Concurrency, s.opts.Query.Timeout)}
	set := s.self.set
	set.GetOrCreateGauge("binnacle_metrics_query_requests_running", func() float64 { running, _ := h.places.counts(); return float64(running) })
	set.GetOrCreateGauge("binnacle_metrics_query_requests_waiting", func() float64 { _, waiting := h.places.counts(); return float64(waiting) })
	return h
}

// handler wraps Prometheus's API, and limits its routes, concurrency and response
// sizes.
type handler struct {
	s      *Store
	prefix string
	api    http.Handler
	places *querySlots
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	sw := &httpstatus.Writer{ResponseWriter: w}
	defer func() { h.s.self.queryFailed(sw.Status) }()
	w = sw
	call, below := strings.CutPrefix(r.URL.Path, h.prefix)
	if below && r.Method == http.MethodPost && !served(r.Method, call) && served(http.MethodGet, call) {
		w.Header().Set("Allow", "GET, HEAD") // Grafana tries POST first, and GET after a 405
		writeError(w, http.StatusMethodNotAllowed, "bad_data", fmt.Sprintf("%s supports only GET", r.URL.Path))
		return
	}
	if !below || !served(r.Method, call) {
		writeError(w, http.StatusNotFound, "not_found", fmt.Sprintf("%s %s is not supported: this is a Prometheus query API without scraping or writes", r.Method, r.URL.Path))
		return
	}
	h.s.self.queries.Inc()
	start := time.Now()
	defer h.s.self.querySeconds.UpdateDuration(start)

	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	if err := r.ParseForm(); err != nil {
		writeError(w, http.StatusBadRequest, "bad_data", "form: "+err.Error())
		return
	}
	waiting, cancel := context.WithTimeout(r.Context(), h.s.opts.Query.Timeout)
	defer cancel()
	leave, err := h.places.acquire(waiting, callerOf(r), formBytes(r.Form))
	if err != nil {
		h.s.self.queriesFull.Inc()
		w.Header().Set("Retry-After", "1")
		writeError(w, http.StatusServiceUnavailable, "unavailable", err.Error())
		return
	}
	defer leave()
	// The wait does not count against the query, which would otherwise fail after it has got its turn.
	ctx, cancel := context.WithTimeout(r.Context(), h.s.opts.Query.Timeout)
	defer cancel()

	// A client that does not read its answer must not keep its slot and its memory. Not every writer has a deadline.
	controller := http.NewResponseController(w)
	_ = controller.SetWriteDeadline(time.Now().Add(h.s.opts.Query.Timeout + answerWithin))

	if call == "metadata" {
		h.metadata(w, r)
		return
	}
	if slices.Contains([]string{"labels", "series"}, call) || strings.HasPrefix(call, "label/") {
		h.bound(r.Form)
	}
	h.api.ServeHTTP(w, r.WithContext(ctx))
}

func formBytes(form url.Values) (n int) {
	for name, values := range form {
		for _, v := range values {
			n += len(name) + len(v)
		}
	}
	return n
}

// bound lowers the limit of an answer to ours. The API then cuts the answer
// off and says so in a warning.
func (h *handler) bound(form url.Values) {
	limit := h.s.opts.Query.MaxSeries
	if asked, err := strconv.Atoi(form.Get("limit")); err != nil && form.Get("limit") != "" || err == nil && asked > 0 && asked <= limit {
		return // the API reports an invalid value
	}
	form.Set("limit", strconv.Itoa(limit))
}

// served reports whether a call is in servedRoutes.
func served(method, call string) bool {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	if name, ok := strings.CutPrefix(call, "label/"); ok {
		if name, ok = strings.CutSuffix(name, "/values"); ok && name != "" && !strings.Contains(name, "/") {
			call = "label/{name}/values"
		}
	}
	return slices.Contains(servedRoutes, method+" "+call)
}

// metadata serves the metric descriptions that senders supplied. Prometheus's own
// handler knows only scraped targets.
func (h *handler) metadata(w http.ResponseWriter, r *http.Request) {
	number := func(name string) (int, bool) {
		v := r.Form.Get(name)
		if v == "" {
			return -1, true
		}
		n, err := strconv.Atoi(v)
		return n, err == nil
	}
	limit, ok := number("limit")
	if !ok {
		writeError(w, http.StatusBadRequest, "bad_data", "limit must be a number")
		return
	}
	perName, ok := number("limit_per_metric")
	if !ok {
		writeError(w, http.StatusBadRequest, "bad_data", "limit_per_metric must be a number")
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"status": "success", "data": h.s.meta.list(r.Form.Get("metric"), limit, perName)})
}

// writeError answers as the Prometheus API does.
func writeError(w http.ResponseWriter, status int, kind, message string) {
	writeJSON(w, status, map[string]any{"status": "error", "errorType": kind, "error": message})
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // the client has left
}
