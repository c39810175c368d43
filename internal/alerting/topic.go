package alerting

import (
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// The rules that apply a fixed threshold to the share of errors.
const (
	BackendErrorsRule = "BinnacleBackendErrors"
	// GroupBackendErrorsRule fires for one group, if several call a backend of the same name.
	GroupBackendErrorsRule = "BinnacleGroupBackendErrors"
	FleetErrorsRule        = "BinnacleFleetErrors"
)

// The rules that tell of a receiver: it keeps failing, or a critical alert that it is owed has reached nobody.
const (
	UndeliveredRule = "BinnacleAlertsUndelivered"
	UnreachedRule   = "BinnacleAlertReachesNobody"
)

// ReceiverOf returns the name of the receiver that an alert of those rules is about, or "".
func ReceiverOf(a api.Alert) string {
	if a.Name() != UndeliveredRule && a.Name() != UnreachedRule {
		return ""
	}
	return a.Labels["receiver"]
}

// These rules and kinds of lines tell of the steps in which a manager's disk fills up.
var (
	diskRules    = []string{"BinnacleDiskLow", "BinnacleReadOnly"}
	diskTroubles = []string{"limit/disk", "telemetry/disk"}
)

// IsOfDisk reports whether an alert is about the free space of the manager that has raised it.
func IsOfDisk(a api.Alert) bool {
	if IsTroubleRule(a.Name()) {
		return slices.Contains(diskTroubles, a.Labels["trouble"])
	}
	return slices.Contains(diskRules, a.Name())
}

// TopicOf returns the labels that all alerts about one trouble share, whatever their severity. People hold one
// conversation about each topic. The caller must not change the map.
func TopicOf(a api.Alert) map[string]string {
	switch name := a.Name(); {
	case IncidentOf(a) != "":
		return map[string]string{"incident": IncidentOf(a)}
	case IsOfDisk(a):
		return map[string]string{"trouble": "disk"}
	case IsTroubleRule(name):
		return withRule(a.Labels, TroubleWarningRule, Warning)
	case name == UnreachedRule:
		return withRule(a.Labels, UndeliveredRule, Warning)
	case name == FleetErrorsRule, name == BackendErrorsRule, name == GroupBackendErrorsRule:
		return withRule(a.Labels, name, Critical)
	}
	return a.Labels
}

func withRule(labels map[string]string, name string, severity Severity) map[string]string {
	labels = maps.Clone(labels)
	labels["alertname"] = name
	labels["severity"] = string(severity)
	return labels
}
