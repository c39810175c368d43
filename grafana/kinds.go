package grafana

import (
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// This file tells failed requests from client errors and rejections, by their reasons and statuses, as the page does.

const (
	isRejected = reason.Label + `=~"$rejected"`
	// isPassedOn matches the reasons whose 4xx are client errors, and whose other statuses have failed.
	isPassedOn = reason.Label + `=~"$passed_on"`
	// isAlwaysFailed also matches the reasons that only newer nodes know.
	isAlwaysFailed = reason.Label + `!~"$not_failed|$passed_on"`
	// isFailedCall leaves out the calls that were never made.
	isFailedCall = reason.Label + `!~"$not_failed|` + string(reason.BreakerOpen) + `"`
	// isErrorStatus matches the calls with a 5xx or without a response.
	isErrorStatus = statusLabel + `=~"0|5.."`
	is4xx         = statusLabel + `=~"4.."`

	meaningOfFailed     = " Failed means that a gateway or a backend could not serve in full. A backend's 4xx is a client error, unless it became a 5xx."
	meaningOfFailedCall = " A call that got a 4xx is a client error, and has not failed."
	meaningOfRefused    = "Requests per second that got a backend's 4xx, or that a gateway refused on purpose."
	// noneReported is true of an empty panel of failures, whether all is well or the gateways are silent.
	noneReported = "None was reported. Silent gateways report nothing."
	// noneCharted is that text for a chart, which Grafana ends at its last whole step.
	noneCharted = "None was reported up to the last step. A long range lacks its last minutes, and silent gateways report nothing."
)

// The lists are variables, which keeps the queries short.
var (
	rejectedVariable = constant("rejected", reasonsOf(reason.Rejected))
	passedOnVariable = constant("passed_on", passedOnReasons())
	// Redirects and empty responses are counted without a reason.
	notFailedVariable = constant("not_failed", "|"+reasonsOf(reason.Rejected, reason.Abandoned))
)

// constant is a hidden variable. Programs that ask for all values of each variable find it in AllValue.
func constant(name, value string) Variable {
	return Variable{Name: name, Type: "constant", Hide: 2, Query: value, AllValue: value, Current: map[string]any{"text": value, "value": value}}
}

// trafficVariables returns some choices, and the hidden variables that panels of traffic need.
func trafficVariables(choices ...Variable) []Variable {
	return append(choices, pageVariable, rejectedVariable, passedOnVariable, notFailedVariable)
}

// withoutVariables fills in the hidden variables, for a dashboard that lacks them.
func withoutVariables(expr string) string {
	return strings.NewReplacer("$rejected", rejectedVariable.Query, "$passed_on", passedOnVariable.Query, "$not_failed", notFailedVariable.Query).Replace(expr)
}

// A sum adds up the series of one counter that meet some further matchers.
type sum func(matchers ...string) string

// failedRequests adds up the requests that have failed. by has the labels that of keeps.
func failedRequests(of sum, by string) string {
	return plus(of(isAlwaysFailed), of(isPassedOn, statusLabel+`!~"4.."`), by)
}

// refusedRequests adds up client errors and rejections.
func refusedRequests(of sum, by string) string {
	return plus(of(isRejected), of(isPassedOn, is4xx), by)
}

// failedCalls adds up the calls that have failed. Their reasons and their statuses are in separate counters.
//
// Subtracting the 4xx would leave a remainder wherever the engine extrapolates the two counters differently. So
// while a backend responds with 4xx, its 5xx stand in for the reason backend_status.
func failedCalls(reasons, statuses sum, by string) string {
	others := reasons(isFailedCall, reason.Label+`!="`+string(reason.BackendStatus)+`"`)
	return failedCallsOr(reasons, statuses, plus(others, statuses(statusLabel+`=~"5.."`), by))
}

// failedCallsOr adds up the failed calls to backends without 4xx. It takes standIn for the other backends.
func failedCallsOr(reasons, statuses sum, standIn string) string {
	return "(" + reasons(isFailedCall) + " unless (" + statuses(is4xx) + " > 0) or " + standIn + ")"
}

// plus adds two sums by the same labels. Either may lack a series that the other has.
func plus(a, b, by string) string {
	if by != "" {
		by = " by (" + by + ") "
	}
	// The extra label makes "or" keep both sums.
	return "sum" + by + "(" + a + " or label_replace(" + b + `, "part", "2", "", ""))`
}

// passedOnReasons returns a regular expression for the reasons whose 4xx are client errors.
func passedOnReasons() string {
	var names []string
	for _, d := range reason.All {
		if d.Reason.Result(http.StatusBadRequest) == reason.ClientError {
			names = append(names, string(d.Reason))
		}
	}
	return strings.Join(names, "|")
}

// reasonsOf returns a regular expression for the reasons of some kinds.
func reasonsOf(kinds ...reason.Kind) string {
	var names []string
	for _, d := range reason.All {
		if slices.Contains(kinds, d.Kind) {
			names = append(names, string(d.Reason))
		}
	}
	return strings.Join(names, "|")
}
