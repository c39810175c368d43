package grafana

import (
	"testing"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
)

func TestQueriesAreFarBelowTheLimits(t *testing.T) {
	fifth := querylimit.Limits{Steps: querylimit.Max.Steps / 5, Nesting: querylimit.Max.Nesting / 5, Operators: querylimit.Max.Operators / 5}
	for name, d := range Dashboards() {
		for _, p := range d.AllPanels() {
			for _, q := range p.Targets {
				text := Substitute(q.Expr)
				if _, err := parser.NewParser(parser.Options{}).ParseExpr(text); err != nil { // It searches traces.
					continue
				}
				if err := fifth.Check(text, querylimit.DefaultStep); err != nil {
					t.Errorf("%s, %q: %v", name, p.Title, err)
				}
			}
		}
	}
}
