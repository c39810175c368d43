package grafana

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A subject is a way to divide traffic, with the roll-ups that have its labels. It makes
// the panels that several dashboards share.
type subject struct {
	// durations is the histogram of all requests or calls, and reasons the counter of those that were not served.
	durations, reasons string
	// statuses is the counter of error statuses. Only calls need it, because their reasons have no status.
	statuses string
	// matchers select among the series of both, without braces.
	matchers   string
	by, legend string
}

var (
	groups    = subject{durations: binnacle.RollupGroup, reasons: binnacle.RollupNodeIrregular, by: "group", legend: groupLegend}
	nodes     = subject{durations: binnacle.RollupNode, reasons: binnacle.RollupNodeIrregular, by: "instance", legend: "{{node}}"}
	endpoints = subject{durations: binnacle.RollupEndpoint, reasons: binnacle.RollupEndpointIrregular, by: labelsOf(endpointColumns), legend: endpointLegend}
	backends  = subject{durations: binnacle.RollupBackend, reasons: binnacle.RollupFailedCalls, statuses: binnacle.RollupErrorStatuses, by: labelsOf(backendColumns), legend: backendLegend}
	pairs     = subject{durations: binnacle.RollupNodeBackend, reasons: binnacle.RollupFailedCalls, statuses: binnacle.RollupErrorStatuses, by: "instance, " + backends.by, legend: "{{node}} → " + backendLegend}
)

func (s subject) among(matchers string) subject {
	s.matchers = matchers
	return s
}

// inTotal returns s without its division.
func (s subject) inTotal() subject {
	s.by = ""
	return s
}

func (s subject) all() native { return native{s.durations, selector(s.matchers)} }

func (s subject) requests(over string) string { return s.all().count(s.by, over) }
func (s subject) p99(over string) string      { return s.all().quantile("0.99", s.by, over) }

// evenRequests is requests for a chart of a roll-up that has an even one.
func (s subject) evenRequests() string { return evenPerSecond(s.durations, selector(s.matchers), s.by) }

// failures counts the failures per second. It has no series for what has had none.
func (s subject) failures(over string) string {
	reasons := s.rates(s.reasons, over)
	statuses := s.rates(s.statuses, over)
	switch s.durations {
	case binnacle.RollupBackend:
		return failedCalls(reasons, statuses, s.by)
	case binnacle.RollupNodeBackend: // Its queries also look up names, and would become too long to adapt.
		return failedCallsOr(reasons, statuses, statuses(isErrorStatus))
	}
	return failedRequests(reasons, s.by)
}

// refusals counts client errors and rejections per second.
func (s subject) refusals() string { return refusedRequests(s.rates(s.reasons, window), s.by) }

// rates returns the sum of the rates of a counter.
func (s subject) rates(counter, over string) sum {
	return func(matchers ...string) string {
		return sumOf("rate", counter+selector(append([]string{s.matchers}, matchers...)...)+over, s.by)
	}
}

// meaning says what failed means for s.
func (s subject) meaning() string {
	if s.statuses != "" {
		return meaningOfFailedCall
	}
	return meaningOfFailed
}

// failedShare is the share that failed.
func (s subject) failedShare(over string) string { return s.share(s.failures(over), over) }

// share divides a rate by that of all requests; 0 where it has no series. A reason can be reported a step before its request, so it is capped.
func (s subject) share(part, over string) string {
	requests := s.requests(over)
	if s.durations == binnacle.RollupGroup {
		// Its samples have other times than those of the counter, which would bend the share at each change of traffic.
		byNode := native{binnacle.RollupNode, selector(s.matchers)}.count("group, instance", over)
		requests = "sum by (" + s.by + ") " + ofGateways(byNode)
	}
	return "clamp_max((" + part + " or 0 * " + requests + ") / (" + requests + " > 0), 1)"
}

// failureChart draws what fails. It reads only counters of failures, so it can afford all steps.
func (s subject) failureChart(title string) Panel {
	return series(title, "Failures per second."+s.meaning(), "reqps", false, query(s.failures(window)+" > 0", s.legend)).highest().optional(noneCharted)
}

// shareChart draws expr, which is made from failedShare.
func (s subject) shareChart(title, expr string) Panel {
	return series(title, "The share that failed."+s.meaning(), "percentunit", false, query(expr, s.legend)).warn(errorLevels()...)
}

func (s subject) latencyChart(title string) Panel {
	return topSeries(title, "99th percentile of the duration.", "s", s.p99(window), s.legend)
}

// statusChart draws all responses. counter has those from 400 on by their status.
func (s subject) statusChart(counter string) Panel {
	const description = "Responses per second. 499 means that the client disconnected before the response."
	return series("Responses by status code", description, "reqps", true,
		query(evenPerSecond(s.durations, selector(s.matchers, `outcome="ok"`), ""), "2xx and 3xx"),
		query(rates(counter, selector(s.matchers, statusLabel+`!~"[123].."`), statusLabel), statusLegend)).byStatus()
}

// mostFrequent is a table of how much a counter rose in the range, with a row for each value of the columns.
func mostFrequent(title, description, increases string, columns ...column) Panel {
	return table(title, "The 50 most frequent in the whole time range. "+description, slices.Concat(columns, []column{{"Value", "Total", "locale"}}),
		query("topk(50, round("+increases+") > 0)", "")).sortedBy("Total").optional(noneReported)
}

var (
	groupColumn  = column{"group", "Group", ""}
	nodeColumn   = column{"node", "Node", ""}
	reasonColumn = column{reason.Label, "Reason", ""}
	statusColumn = column{statusLabel, "Status", ""}
)
