// Package grafana holds the dashboards that ship with Binnacle, as Go code that
// generates Grafana's JSON, and the provisioning files for its data sources.
// The generated files stand in dashboards/ as golden files and are what
// compose.yaml mounts; a test keeps code and files equal. Install brings both
// into a running Grafana through its HTTP API. A Federation has a further dashboard,
// of several clusters, whose file stands in federation/.
// The manager imports it to offer the files for download.
package grafana

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
	"regexp"
)

// Files are the provisioning files and the generated dashboards, as they are
// mounted into a Grafana: provisioning/… and dashboards/….
//
//go:embed provisioning dashboards
var Files embed.FS

// UIDs of the provisioned data sources; dashboards open with them.
const (
	MetricsUID = "binnacle-metrics"
	TracesUID  = "binnacle-traces"
)

// Dashboards returns the dashboards of one cluster by the name of their file.
func Dashboards() map[string]Dashboard {
	all := map[string]Dashboard{
		"overview.json":   overview(),
		"fleet.json":      fleet(),
		"node.json":       node(),
		"backend.json":    backend(),
		"endpoint.json":   endpoint(),
		"rollout.json":    rollout(),
		"manager.json":    internals(),
		"membership.json": membership(),
		"runtime.json":    runtime(),
		"stock.json":      stock(),
		"trace.json":      trace(),
		"traces.json":     traces(),
	}
	for file, d := range all { // it comes first, because the other variables read from it
		d.Templating.List = append([]Variable{sourceVariable("datasource", "Data source", "prometheus", "Binnacle", MetricsUID)}, d.Templating.List...)
		all[file] = d
	}
	return all
}

// Encode returns a dashboard as its file has it.
func (d Dashboard) Encode() ([]byte, error) {
	b, err := json.MarshalIndent(d, "", " ")
	if err != nil {
		return nil, fmt.Errorf("encode the dashboard %s: %w", d.UID, err)
	}
	return append(joinDetails(b), '\n'), nil
}

// details matches the first line of a value that holds the details of a panel.
var details = regexp.MustCompile(`\n +"(?:datasource|gridPos|targets|fieldConfig|options|transformations)": [{\[]\n`)

// joinDetails puts each such value on one line. A file must stay small enough for kubectl apply.
func joinDetails(indented []byte) []byte {
	var out bytes.Buffer
	for {
		m := details.FindIndex(indented)
		if m == nil {
			return append(out.Bytes(), indented...)
		}
		start := m[1] - len("{\n")
		var value json.RawMessage
		_ = json.NewDecoder(bytes.NewReader(indented[start:])).Decode(&value) // it is valid JSON
		out.Write(indented[:start])
		_ = json.Compact(&out, value)
		indented = indented[start+len(value):]
	}
}
