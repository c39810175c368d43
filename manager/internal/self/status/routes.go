// Package status serves what one manager says about itself: health, readiness, flags, metrics,
// profiles, and the description of its API.
package status

import (
	"io"
	"net/http"
	"net/http/pprof"
	"runtime"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/internal/schema/openapi"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// API serves the state of this process.
type API struct {
	Name         string // of this manager
	Flags        map[string]string
	Ready        func() bool
	Abandoned    func() bool // may be nil
	WriteMetrics func(io.Writer)
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "status", Routes: []feature.Route{{
		Pattern: "GET /healthz", Open: true,
		ID: "getHealth", Tag: "cluster", Summary: "Check that the manager is running", Command: "health",
		Handler: feature.OK(a.getHealth),
	}, {
		Pattern: "GET /readyz", Open: true,
		ID: "getReadiness", Tag: "cluster", Summary: "Check that the manager is ready", Command: "health",
		Details: "The status is 503 while the manager starts or stops, or when it is cut off from its group and its nodes have moved.",
		Handler: feature.OK(a.getReadiness),
	}, {
		Pattern: "GET /v1/openapi.json", Role: access.Viewer,
		ID: "getOpenAPI", Tag: "cluster", Summary: "Get the OpenAPI description of this API", Command: "api GET /v1/openapi.json",
		Handler: feature.Handler{Serve: getOpenAPI, Responses: spec.OK(spec.Document)},
	}, {
		Pattern: "GET /v1/settings", Role: access.Admin,
		ID: "getSettings", Tag: "managers", Summary: "Get this manager's version and flags, without secrets", Command: "support-bundle",
		Handler: feature.OK(a.getSettings),
	}, {
		Pattern: "GET /metrics", Role: access.Viewer,
		ID: "getMetrics", Tag: "managers", Summary: "Get this manager's metrics in the Prometheus text format", Command: "api GET /metrics",
		Handler: feature.Handler{Serve: a.getMetrics, Responses: spec.OKAs("text/plain", spec.Text)},
	}, {
		Pattern: "GET /debug/pprof/", Role: access.Admin,
		ID: "getProfile", Tag: "managers", Summary: "Get a Go runtime profile of this manager", Command: "api GET /debug/pprof/heap",
		Params: []spec.Param{
			spec.Path("path", spec.Text, "The name of a profile, such as profile, heap, goroutine or trace."),
			spec.Query("seconds", spec.Number, "How long to measure."),
			spec.Query("debug", spec.Number, "1 or 2 selects text instead of the binary format."),
		},
		Handler: feature.Handler{Serve: getProfile, Responses: spec.Foreign},
	}}}
}

// getHealth states the version, so that a command can check it with any token.
func (a API) getHealth(*http.Request) (map[string]string, error) {
	return map[string]string{"status": "ok", "version": binnacle.Version}, nil
}

// getReadiness responds with 200 while load balancers should use this manager.
func (a API) getReadiness(*http.Request) (map[string]string, error) {
	if !a.Ready() {
		return nil, httpkit.Fail(http.StatusServiceUnavailable, "the manager is starting or stopping")
	}
	if a.Abandoned != nil && a.Abandoned() {
		return nil, httpkit.Fail(http.StatusServiceUnavailable, "this manager is cut off from its group, and its nodes have moved to the other managers")
	}
	return map[string]string{"status": "ready"}, nil
}

func getOpenAPI(w http.ResponseWriter, _ *http.Request) error {
	w.Header().Set("Content-Type", "application/json")
	_, err := w.Write(openapi.JSON)
	return err
}

func (a API) getSettings(*http.Request) (api.Settings, error) {
	return api.Settings{
		Name: a.Name, Version: binnacle.Version, Commit: buildinfo.Commit(),
		GoVersion: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, Flags: a.Flags,
	}, nil
}

// getMetrics serves the manager's own counters in Prometheus text form.
func (a API) getMetrics(w http.ResponseWriter, _ *http.Request) error {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	var text strings.Builder
	a.WriteMetrics(&text)
	return exposition.Write(w, text.String())
}

// getProfile serves Go's runtime profiles of this manager.
func getProfile(w http.ResponseWriter, r *http.Request) error {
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
