package alerting

import "github.com/binnacle-project/binnacle/api"

// The names of the alerts that a team's thresholds raise. They have no rule in PromQL.
const (
	ThresholdRule = "BinnacleThreshold"
	// ThresholdSuspendedRule says that missing counts have left one without a verdict.
	ThresholdSuspendedRule = "BinnacleThresholdSuspended"

	// LabelThreshold has the id of the threshold, and AnnotationLink the path of its traffic in the web UI.
	LabelThreshold, AnnotationLink = "threshold", "link"
	// AnnotationName has the name of the threshold, or else its condition. The summary changes with the value.
	AnnotationName = "name"
)

// IsOfThreshold reports whether a threshold has raised an alert.
func IsOfThreshold(a api.Alert) bool {
	return a.Name() == ThresholdRule || a.Name() == ThresholdSuspendedRule
}
