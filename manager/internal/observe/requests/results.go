package requests

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// This file selects requests by their results, which depend on both reason and status.

var allResults = []reason.Kind{served, reason.ClientError, reason.Rejected, reason.Failed, reason.Abandoned}

// resultOf returns the result of a request or a call. Its reason may be empty.
func resultOf(why reason.Reason, status int) reason.Kind {
	if why == "" {
		return served
	}
	return why.Result(status)
}

// resultsIn returns the results that a list names, each once.
func resultsIn(list string) []reason.Kind {
	return slices.DeleteFunc(slices.Clone(allResults), func(result reason.Kind) bool { return !lists(list, result) })
}

// lists reports whether a list names a result.
func lists(list string, result reason.Kind) bool {
	return slices.Contains(strings.Split(list, ","), string(result))
}

func checkResults(parameter, list string) error {
	if list == "" {
		return nil
	}
	for name := range strings.SplitSeq(list, ",") {
		if !slices.Contains(allResults, reason.Kind(name)) {
			return fmt.Errorf("%s %q: want served, client_error, rejected, failed or abandoned", parameter, name)
		}
	}
	return nil
}

// matchesResults reports whether r has one of the results that f asks for, and a call with one of its call results.
func (f *finder) matchesResults(r *request) bool {
	if f.Result != "" && !lists(f.Result, reason.Kind(r.Result)) {
		return false
	}
	if f.CallResult == "" {
		return true
	}
	has := func(isCalled func(binnacle.BackendID) bool, result reason.Kind) bool {
		isBackend := func(b binnacle.BackendID) bool { return isCalled(b) || b == r.service }
		return lists(f.CallResult, result) && f.filter.Backend.HasFunc(isBackend)
	}
	showsCause := false
	for _, call := range r.calls {
		status, errorType := conventions.OutcomeOf(call.Attributes())
		why := cmp.Or(reason.Reason(call.attr(reason.Attribute)), reason.OfCall(status, errorType))
		showsCause = showsCause || why != ""
		if errorType == "canceled" {
			why = reason.ClientGaveUp
		}
		if has(call.isTo, resultOf(why, status)) {
			return true
		}
	}
	// Some failures, such as an undecodable body, are only on the span of the request.
	isBlamed := func(b binnacle.BackendID) bool { return b == r.Backend || b == r.BackendAddress }
	return !showsCause && r.Backend != "" && has(isBlamed, reason.Kind(r.Result))
}

// withKindOfResult gives a branch the kind that the requests with its result have, so that plan searches by it.
func withKindOfResult(q api.RequestQuery) api.RequestQuery {
	result := reason.Kind(cmp.Or(q.Result, q.CallResult))
	if result == "" || result == served {
		return q
	}
	q.Failed = true
	q.Kind = string(result)
	if result == reason.ClientError {
		q.Kind = string(reason.Failed)
	}
	return q
}

// clientErrorSearches returns searches for client errors. Those by status find the requests of gateways
// that report no reasons.
func clientErrorSearches(s []tags) []tags {
	return append(with(s, reason.Attribute, string(reason.BackendStatus)), with(s, attrStatus, codesOf("4")...)...)
}

// failureSearches returns searches for failed requests. They do not find client errors, of which a
// healthy API has so many that a search would stop before it reaches a failure.
func failureSearches(s []tags) []tags {
	searches := with(s, tagError, "true") // This finds each 5xx.
	for _, d := range reason.All {
		ofReason := with(s, reason.Attribute, string(d.Reason))
		if d.Reason == reason.BackendStatus {
			searches = append(searches, with(ofReason, attrStatus, slices.Concat(codesOf("2"), codesOf("3"))...)...)
		} else if d.Kind == reason.Failed {
			searches = append(searches, ofReason...)
		}
	}
	return searches
}
