package alerting

import (
	"maps"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// This file says whose an alert is. The first service has the empty group, so a missing label cannot tell that.

// IsOfGateways reports whether a line without a group is about the gateways of the first service. It takes the
// line's key, or its label "trouble".
func IsOfGateways(key string) bool { return services.OfProblem(key, "") != nil }

// builtInRules has each rule of the table by its name.
var builtInRules = sync.OnceValue(func() map[string]Rule {
	byName := map[string]Rule{}
	for _, r := range Rules() {
		byName[r.Name] = r
	}
	return byName
})

// IsBuiltIn reports whether a rule is in the table, and so is none of a team's own.
func IsBuiltIn(name string) bool {
	_, isKnown := builtInRules()[name]
	return isKnown
}

// IsBuiltInAs reports whether the table has a rule with exactly these parts.
func IsBuiltInAs(name, expr string, labels, annotations map[string]string) bool {
	r := builtInRules()[name]
	return expr == r.Expr && maps.Equal(labels, r.labels()) && maps.Equal(annotations, r.annotations())
}

// IsOfTraffic reports whether a rule of the table tells of harm to requests.
func IsOfTraffic(name string) bool { return IsIncidentRule(name) || builtInRules()[name].Traffic }

// GroupOf returns the group that an alert is about. It reports false for the manager's own problems, for
// BackendErrorsRule, which adds up all groups, and for a team's own rules without the label.
func GroupOf(a api.Alert) (binnacle.Group, bool) {
	group := binnacle.Group(a.Labels[binnacle.LabelGroup])
	switch name := a.Name(); {
	case group != "", IsOfThreshold(a):
		return group, true
	case IsTroubleRule(name):
		return "", IsOfGateways(a.Labels["trouble"])
	default:
		return "", IsOfTraffic(name) && name != BackendErrorsRule
	}
}
