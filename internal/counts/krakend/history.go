package krakend

import (
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// HistoryLength is how far back a History reaches.
const HistoryLength = 7 * 24 * time.Hour

// A History is what the series of an endpoint have shown, of any gateway and over restarts. Static data without a host
// and a DNS name without hosts differ only in that.
type History struct {
	wasComplete, hadBackend, hadCall, hadFailedCall bool
}

// RouteOfHistory returns the route to whose History a series belongs, or "". stage may be nil.
func RouteOfHistory(signal tally.Signal, series labels.Labels, stage *Stage) string {
	switch {
	case stage != nil && stage.isProxy && stage.isComplete:
		return stage.endpoint.route
	case stage != nil && !stage.isProxy, signal == tally.Calls:
		return route.Template(series.Get(labelEndpointRoute))
	}
	return ""
}

// Add takes a series of the route, if it is of the endpoint with a method. The field N is not read.
func (h *History) Add(method string, series Increase) {
	if stage := series.Stage; stage != nil && stage.isProxy {
		h.wasComplete = h.wasComplete || stage.endpoint.method == method
		return
	}
	if own := series.Series.Get(labelEndpointMethod); own != "" && own != method {
		return
	}
	h.hadBackend = true
	if series.Signal == tally.Calls {
		h.hadCall = true
		h.hadFailedCall = h.hadFailedCall || series.Key.Outcome != binnacle.OK
	}
}

// IsStatic reports whether the endpoint has never reached a backend.
func (h History) IsStatic() bool { return !h.wasComplete && !h.hadBackend }

// isIncompleteByDesign reports whether the endpoint has never been complete, although all its calls have succeeded.
func (h History) isIncompleteByDesign() bool { return !h.wasComplete && h.hadCall && !h.hadFailedCall }
