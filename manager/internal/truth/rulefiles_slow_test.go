//go:build slow && !race

package truth

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// withRules gives a manager the built-in rules, after an edit of those for incidents. It removes a rule without a name.
func withRules(edit func(*rulefmt.Rule)) func(*manager) {
	return func(m *manager) {
		text, err := alerting.PrometheusFile()
		check(m.t, err)
		var file rulefmt.RuleGroups
		check(m.t, yaml.Unmarshal(text, &file))
		for i, g := range file.Groups {
			for j, r := range g.Rules {
				if alerting.IsIncidentRule(r.Alert) {
					edit(&g.Rules[j])
				}
			}
			file.Groups[i].Rules = only(g.Rules, func(r rulefmt.Rule) bool { return r.Alert != "" })
		}
		text, err = yaml.Marshal(file)
		check(m.t, err)
		m.ruleFile = filepath.Join(m.dir, "rules.yaml")
		check(m.t, os.WriteFile(m.ruleFile, text, 0o600))
	}
}

// A warning becomes an outage, which lasts three minutes. Another service fails alike during a silence.
func TestARuleFileActsOnMessages(t *testing.T) {
	f := func(name string, edit func(*rulefmt.Rule), wantStates ...string) {
		t.Run(name, func(t *testing.T) {
			inCompany(t, withRules(edit), func(c *company) {
				silence := c.silence("shop", "1h")
				c.serveFor(8*time.Minute, c.billing, c.production)
				c.pass(time.Minute, func(second int) {
					for i, g := range slices.Repeat([]*stockGateway{c.billing, c.production}, 6) {
						g.serveOne("/parcels", map[bool]response{true: unavailable, false: served}[i < 2 && second%2 == 0], 15*ms)
					}
				})
				c.failFor(3*time.Minute, unavailable, slices.Repeat([]*stockGateway{c.billing, c.production}, 6)...)

				silencedBy := map[string][]string{}
				for _, a := range get[api.Alerts](c.manager, "/v1/alerts").Firing {
					if a.Name() == alerting.IncidentRule {
						silencedBy[a.Labels["group"]] = a.SilencedBy
					}
				}
				want := map[string][]string{}
				if slices.Contains(wantStates, "CRITICAL") {
					want = map[string][]string{"billing-production": nil, "": {silence}} // The default group has no label.
				}
				c.want("the critical alerts of the API, with their silences", silencedBy, want)

				c.serveFor(12*time.Minute, c.billing, c.production)
				c.want("the messages", statesOf(c.manager.inboxes.read(chatHost)), wantStates)
			})
		})
	}
	onlyOf := func(name string, edit func(*rulefmt.Rule)) func(*rulefmt.Rule) {
		return func(r *rulefmt.Rule) {
			if r.Alert == name {
				edit(r)
			}
		}
	}
	addLabel := func(r *rulefmt.Rule) { r.Labels["team"] = "payments" }
	remove := func(r *rulefmt.Rule) { r.Alert = "" }

	f("unchanged", func(*rulefmt.Rule) {}, "WARNING", "CRITICAL", "RESOLVED")
	f("with a label", addLabel, "WARNING", "CRITICAL", "RESOLVED")
	f("with a label for outages", onlyOf(alerting.IncidentRule, addLabel), "WARNING", "CRITICAL", "RESOLVED")
	f("without warnings", onlyOf(alerting.IncidentWarningRule, remove), "CRITICAL", "RESOLVED")
	f("waiting an hour", func(r *rulefmt.Rule) { r.For = model.Duration(time.Hour) })
}
