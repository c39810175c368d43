package grafana

import "strings"

// This file has what only the tests of other packages call.

// Substitute fills Grafana's variables in a query, so that it can be run
// outside of Grafana.
func Substitute(expr string) string {
	return strings.NewReplacer(
		"$__rate_interval", "2m", "$__interval_ms", "10000", "$__interval", "2m", "$__range_s", "3600", "$__range", "1h",
		"$service", ".*", "$route", ".*",
		"$group", groupVariable.AllValue, "$node", ".*", "$backend", ".*", "$port", ".*", "$endpoint", ".*", "$instance", ".*", "$revision", ".*",
	).Replace(withoutVariables(expr))
}
