package grafana

import (
	"fmt"
	"strings"
)

// legendLabels are labels that exist for legends alone. Each is made from stored labels
// by label_replace steps, so that a missing or special value reads as a word.
var legendLabels = []struct {
	name, from string
	special    string // a value of from, as a regular expression
	word, rest string // what that value reads as, and what all others do
}{
	{"group_name", "group", "", "unmanaged", "$1"},
	{"colon_port", "server_port", "", "", ":$1"},
	{"route", "http_route", "", "(no route)", "$1"},
	{"status", "http_response_status_code", "0?", "no answer", "$1"},
	{"revision_name", "revision", "0?", "own file", "revision $1"},
}

// Legends that many panels share.
const (
	backendLegend  = "{{server_address}}{{colon_port}}"
	endpointLegend = "{{http_request_method}} {{route}}"
)

// query is a target over time. It adds the legendLabels that its legend names.
func query(expr, legend string) Target {
	for _, l := range legendLabels {
		if !strings.Contains(legend, "{{"+l.name+"}}") {
			continue
		}
		expr = fmt.Sprintf(`label_replace(%s, %q, %q, %q, "(.+)")`, expr, l.name, l.rest, l.from)
		if l.word != "" {
			expr = fmt.Sprintf(`label_replace(%s, %q, %q, %q, %q)`, expr, l.name, l.word, l.from, l.special)
		}
	}
	return Target{Expr: expr, LegendFormat: legend, Range: true}
}
