package grafana

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote/dialect"
)

// TestPanelsSuitRemoteEngines wants each query to survive the rewriting for both forms of histograms.
func TestPanelsSuitRemoteEngines(t *testing.T) {
	isHistogram := func(name string) bool {
		return strings.HasSuffix(name, "_seconds") || strings.HasSuffix(name, "_duration") || strings.HasSuffix(name, "_size_bytes")
	}
	p := parser.NewParser(parser.Options{})
	for name, d := range Dashboards() {
		for _, panel := range d.AllPanels() {
			for _, q := range panel.Targets {
				if q.Expr == "" {
					continue
				}
				for _, classic := range []bool{false, true} {
					expr, err := p.ParseExpr(Substitute(q.Expr))
					if err != nil {
						t.Fatal(err)
					}
					text, _, err := dialect.Dialect{Classic: classic, IsHistogram: isHistogram, Bounds: metrics.ClassicBounds}.Rewrite(expr)
					if err == nil {
						_, err = p.ParseExpr(text)
					}
					losesModifier := strings.Contains(q.Expr, wholeRange) && strings.Count(text, "[1h]") != strings.Count(text, "[1h] @ end()")
					if err != nil || losesModifier {
						t.Errorf("%s, %q, classic %t: got %.200s, %v", name, panel.Title, classic, text, err)
					}
				}
			}
		}
	}
}
