package alerting

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A manager has one list of what is wrong, whose lines are of the type api.Trouble. This file says which rule tells of each line.

// The rules that fire for the lines which have no rule of their own.
const (
	TroubleRule        = "BinnacleTrouble"
	TroubleWarningRule = "BinnacleTroubleWarning"
)

// TroubleAfter is how long a line must last before the history records it and those rules fire.
const TroubleAfter = 30 * time.Second

// IsTroubleRule reports whether a rule is one of those two.
func IsTroubleRule(name string) bool { return name == TroubleRule || name == TroubleWarningRule }

// troubleRule fires for each kind of line of one severity in a group. Its sentence is looked up, as that of an incident is.
func troubleRule(name string, severity Severity) Rule {
	return Rule{
		Name: name, Severity: severity, For: TroubleAfter,
		Expr: fmt.Sprintf(`max by (job, trouble, group) (binnacle_trouble{severity=%q})`, severity),
		Summary: fmt.Sprintf(`{{ with printf "binnacle_trouble{trouble=%%q,group=%%q,severity='%s'}" $labels.trouble $labels.group | query }}`, severity) +
			`{{ . | first | label "summary" }}{{ else }}Trouble {{ $labels.trouble }}{{ end }}`,
		Description: troubleDescription,
	}
}

// ownRules lists the lines that have a rule of their own.
var ownRules = []struct {
	rule string
	// key is a pattern for the line's key. Its subject ends with the alert's label, if one is named.
	key, label string
	// isWider is set if the rule also fires for troubles that have no such line.
	isWider bool
}{
	{rule: NodeDownRule, key: "node/*/state", label: "node"},
	{rule: "BinnacleRolloutAsks", key: "rollout/*", label: binnacle.LabelGroup},
	{rule: RolloutFailedRule, key: "rollout/*", label: binnacle.LabelGroup},
	{rule: UndeliveredRule, key: "receiver/*", label: "receiver"},
	{rule: UnreachedRule, key: "receiver/*", label: "receiver"},
	{rule: "BinnacleNoQuorum", key: "managers/quorum"},
	{rule: "BinnacleManagerSilent", key: "managers/*/silent"},
	{rule: "BinnacleReadOnly", key: "managers/*/disk", label: binnacle.LabelInstance, isWider: true},
	{rule: "BinnacleRemoteRefuses", key: "remote/*/refusing"},
	{rule: "BinnacleRemoteAway", key: "remote/*/behind"},
	{rule: "BinnacleRemoteAway", key: "remote/*/read"},
	{rule: "BinnacleRemoteLoss", key: "remote/*/lost"},
	{rule: "BinnacleLicenseEnds", key: "license/warning", isWider: true},
	{rule: "BinnacleLicenseEnds", key: "license/expired", isWider: true},
}

func matches(pattern, key string) bool {
	fits, _ := path.Match(pattern, key) // the patterns are valid
	return fits
}

// HasOwnRule reports whether the line with a key is told by a rule other than TroubleRule and TroubleWarningRule.
func HasOwnRule(key string) bool {
	if strings.HasPrefix(key, "incident/") || strings.HasPrefix(key, "alert/") {
		return true
	}
	for _, own := range ownRules {
		if matches(own.key, key) {
			return true
		}
	}
	return false
}

// HasLine reports whether the list has a line for an alert, or had one a moment ago. Any other alert becomes a line itself.
func HasLine(a api.Alert, lines []api.Trouble) bool {
	for _, own := range ownRules {
		if own.rule == a.Name() && !own.isWider {
			return true
		}
	}
	for _, t := range lines {
		if Tells(a, t) && !Worse(a.Severity(), t.Severity) {
			return true
		}
	}
	return IsIncidentRule(a.Name()) || IsTroubleRule(a.Name())
}

// Tells reports whether an alert tells of a line that is no incident of the traffic.
func Tells(a api.Alert, t api.Trouble) bool {
	if IsTroubleRule(a.Name()) {
		return TroubleKind(t.Key) == a.Labels["trouble"] && string(t.Group) == a.Labels[binnacle.LabelGroup] && t.Severity == a.Severity()
	}
	for _, own := range ownRules {
		if own.rule == a.Name() && matches(own.key, t.Key) && (own.label == "" || strings.HasSuffix(t.Subject, " "+a.Labels[own.label])) {
			return true
		}
	}
	return false
}

// TroubleKind returns the label "trouble" of the line with a key. The lines of many nodes with one fault share it,
// and so make one alert.
func TroubleKind(key string) string {
	parts := strings.Split(key, "/")
	switch {
	case len(parts) > 2:
		return parts[0] + "/" + parts[len(parts)-1]
	case parts[0] == "unknown", parts[0] == "rollout": // the second part is an id
		return parts[0]
	}
	return key
}

// IsCovered reports whether one of some incidents tells of the failures for which a redundant alert fires: those
// of its backend, or else of its group. Only BackendErrorsRule lacks a group, and then any group counts.
func IsCovered(a api.Alert, incidents []api.Incident) bool {
	address, isOfBackend := a.Labels["server_address"]
	port, _ := strconv.Atoi(a.Labels["server_port"]) // 0 if it has none
	return slices.ContainsFunc(incidents, func(in api.Incident) bool {
		isOfGroup := slices.Contains(in.Groups, binnacle.Group(a.Labels[binnacle.LabelGroup]))
		switch {
		case in.Severity == api.Info, !isOfGroup && a.Name() != BackendErrorsRule:
			return false
		case isOfBackend:
			return slices.Contains(in.AllBackends(), binnacle.MakeBackendID(address, port))
		}
		hasFailed := func(p api.IncidentEpisode) bool { return p.Kind == api.IncidentFailing }
		return in.Kind == api.IncidentFailing || slices.ContainsFunc(in.Episodes, hasFailed)
	})
}

// SlowBurnTrouble is the kind of the lines about error budgets that burn slowly.
const SlowBurnTrouble = "objectives/slow-burn"

// SlowBurnKey returns the key of such a line. name must have no slash.
func SlowBurnKey(g binnacle.Group, name string) string {
	return "objectives/" + string(g) + "/" + name + "/slow-burn"
}

// ExpiryPrefix begins the keys of the lines about something that expires soon. A name without a slash follows.
const ExpiryPrefix = "expiry/"

// ExpiresSoon reports whether something that was made for over 30 days has less than two weeks left. People
// remember a shorter time, and forget a longer one.
func ExpiresSoon(made, expires, now time.Time) bool {
	const day = 24 * time.Hour

	left := expires.Sub(now)
	return expires.Sub(made) > 30*day && left > 0 && left <= 14*day
}
