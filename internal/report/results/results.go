// Package results adds up the reasons in a row of traffic by what the clients got. The manager and the
// command line share it. reason.Reason.Result decides what a request's result is.
package results

import (
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Count returns the number of requests with one result.
func Count(reasons []api.ReasonCount, result reason.Kind) (n uint64) {
	for _, c := range reasons {
		if result == reason.ClientError {
			n += c.PassedOn
		} else if c.Kind == string(result) {
			n += c.Count - c.PassedOn
		}
	}
	return n
}
