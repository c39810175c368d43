package alerting

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/grafana"
)

// ManagerGroup is the group of a rule file that reads the manager's own metrics.
const ManagerGroup = "binnacle-manager"

type prometheusGroup struct {
	Name  string           `yaml:"name"`
	Rules []prometheusRule `yaml:"rules"`
}

type prometheusRule struct {
	Alert       string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	For         string            `yaml:"for,omitempty"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

// PrometheusFile returns the built-in rules as a file for Prometheus, vmalert, Mimir and Thanos. It has a group
// for what /metrics has, and one for what the fleet's telemetry has.
func PrometheusFile() ([]byte, error) {
	groups := []prometheusGroup{{Name: ManagerGroup}, {Name: "binnacle-traffic"}}
	for _, r := range Rules() {
		g := &groups[0]
		if r.Traffic {
			g = &groups[1]
		}
		p := prometheusRule{Alert: r.Name, Expr: r.Expr, Labels: r.labels(), Annotations: r.annotations()}
		if r.For > 0 {
			p.For = model.Duration(r.For).String()
		}
		g.Rules = append(g.Rules, p)
	}
	return encode(`# Alerts of Binnacle, for Prometheus, vmalert and compatible tools.
# The first group needs the manager's /metrics, scraped with job="binnacle-manager".
# The second one needs the fleet's telemetry: the manager's own PromQL, or an engine
# to which it forwards.
`, map[string]any{"groups": groups})
}

type grafanaRule struct {
	UID          string            `yaml:"uid"`
	Title        string            `yaml:"title"`
	Condition    string            `yaml:"condition"`
	For          string            `yaml:"for"`
	NoDataState  string            `yaml:"noDataState"`
	ExecErrState string            `yaml:"execErrState"`
	Labels       map[string]string `yaml:"labels"`
	Annotations  map[string]string `yaml:"annotations"`
	Data         []grafanaQuery    `yaml:"data"`
}

type grafanaQuery struct {
	RefID         string         `yaml:"refId"`
	DatasourceUID string         `yaml:"datasourceUid"`
	Range         map[string]int `yaml:"relativeTimeRange"`
	Model         map[string]any `yaml:"model"`
}

// GrafanaFile returns the built-in rules as a provisioning file for Grafana's own alerting.
func GrafanaFile() ([]byte, error) {
	var made []grafanaRule
	window := map[string]int{"from": 600, "to": 0} // seconds
	for _, r := range Rules() {
		made = append(made, grafanaRule{
			UID: uid(r.Name), Title: r.Name, Condition: "fires", For: model.Duration(r.For).String(),
			NoDataState: "OK", ExecErrState: "Error", Labels: r.labels(), Annotations: r.annotations(),
			Data: []grafanaQuery{
				// Grafana fires by value, Prometheus by there being a result: whatever
				// its value is, ^ 0 makes it 1.
				{RefID: "situation", DatasourceUID: grafana.MetricsUID, Range: window, Model: map[string]any{
					"refId": "situation", "expr": "(" + r.Expr + ") ^ 0", "instant": true,
				}},
				{RefID: "fires", DatasourceUID: "__expr__", Range: window, Model: map[string]any{
					"refId": "fires", "type": "threshold", "expression": "situation",
					"conditions": []any{map[string]any{"evaluator": map[string]any{"type": "gt", "params": []int{0}}}},
				}},
			},
		})
	}
	return encode("# Alerts of Binnacle for Grafana's own alerting, over the provisioned data source.\n", map[string]any{
		"apiVersion": 1,
		"groups":     []any{map[string]any{"orgId": 1, "name": "binnacle", "folder": "Binnacle", "interval": "1m", "rules": made}},
	})
}

// uid returns a rule's lasting name in Grafana: BinnacleNodeDown is
// binnacle-node-down.
func uid(name string) string {
	var b strings.Builder
	for i, r := range name {
		if i > 0 && r >= 'A' && r <= 'Z' {
			b.WriteByte('-')
		}
		b.WriteRune(r)
	}
	return strings.ToLower(b.String())
}

func (r Rule) labels() map[string]string { return map[string]string{"severity": string(r.Severity)} }

func (r Rule) annotations() map[string]string {
	return map[string]string{"summary": r.Summary, "description": r.Description}
}

func encode(comment string, v any) ([]byte, error) {
	out := bytes.NewBufferString(comment)
	e := yaml.NewEncoder(out)
	e.SetIndent(2)
	if err := e.Encode(v); err != nil {
		return nil, fmt.Errorf("encode alert rules: %w", err)
	}
	return out.Bytes(), e.Close()
}
