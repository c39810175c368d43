package evaluator

import (
	"cmp"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/rulefmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
)

// refusedRule names the alert that stands in for a rule whose query is beyond the limits.
const refusedRule = "BinnacleRuleRefused"

// replaceRefused puts an alert that always fires in the place of each rule that is beyond the limits of queries.
// Such a file has started with versions that had no limits, and its other rules must go on.
func (f *ruleFile) replaceRefused(interval time.Duration, log *slog.Logger) {
	for _, g := range f.groups.Groups {
		defaultStep := querylimit.DefaultStep
		if g.Name == alerting.ManagerGroup {
			defaultStep = cmp.Or(time.Duration(g.Interval), interval)
		}
		for i, r := range g.Rules {
			if err := querylimit.Max.Check(r.Expr, defaultStep); err != nil {
				log.Error("an alert rule is not evaluated; correct it", "rule", r.Alert, "err", err)
				g.Rules[i] = refusalOf(r, err)
			}
		}
	}
}

func refusalOf(r rulefmt.Rule, why error) rulefmt.Rule {
	// Labels and annotations are templates.
	literal := func(text string) string { return "{{ " + strconv.Quote(text) + " }}" }
	return rulefmt.Rule{
		Alert: refusedRule, Expr: "vector(1)",
		Labels: map[string]string{"severity": string(api.Warning), "rule": literal(r.Alert)},
		Annotations: map[string]string{
			"summary":     literal(fmt.Sprintf("The alert rule %s is not evaluated, because %v", r.Alert, why)),
			"description": "Correct it in the file of --alert-rules, and restart the manager.",
		},
	}
}
