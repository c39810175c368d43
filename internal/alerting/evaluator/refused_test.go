package evaluator

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
)

func TestARuleBeyondTheLimitsRaisesAnAlert(t *testing.T) {
	const file = `
groups:
- name: team
  rules:
  - {alert: "Typo{{", expr: "max_over_time(up[30d:1ms]) > 0"}
- name: binnacle-manager
  rules:
  - {alert: Year, expr: "max_over_time(up[1y:]) > 0"}
  - {alert: Sound, expr: "vector(1)", labels: {severity: critical}, annotations: {summary: The others go on}}
`
	synctest.Test(t, func(t *testing.T) {
		var w world
		o := w.options(t)
		o.RulesFile = filepath.Join(t.TempDir(), "rules.yaml")
		if err := os.WriteFile(o.RulesFile, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		o.Query = rules.EngineQueryFunc(promql.NewEngine(promql.EngineOpts{MaxSamples: 10, Timeout: time.Minute}), o.Queryable)
		w.start(t, o)
		const remedy = " has more than 1,000,000 steps: choose a longer step or a shorter range"
		w.want(t, time.Minute, "The others go on",
			"The alert rule Typo{{ is not evaluated, because the query with the subquery [30d:1ms]"+remedy,
			"The alert rule Year is not evaluated, because the query with the subquery [1y:15s]"+remedy)
	})
}

func TestBuiltInRulesAreFarBelowTheLimits(t *testing.T) {
	fifth := querylimit.Limits{Steps: querylimit.Max.Steps / 5, Nesting: querylimit.Max.Nesting / 5, Operators: querylimit.Max.Operators / 5}
	for _, r := range alerting.Rules() {
		if err := fifth.Check(r.Expr, time.Second); err != nil {
			t.Errorf("%s: %v", r.Name, err)
		}
	}
}
