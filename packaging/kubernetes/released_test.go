package kubernetes

import (
	"reflect"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
)

// With --reuse-values, Helm replaces the chart's defaults by those of the installed chart.
func TestReuseValues(t *testing.T) {
	old, err := common.ReadValuesFile("testdata/values-0.1.yaml")
	if err != nil {
		t.Fatal(err)
	}
	old["gateway"].(map[string]any)["bootstrapFromPeers"] = true // the only default that has changed
	resetting := upgradeOf(objectsIn(t, &cluster{}, "binnacle", ""))
	reusing := *resetting
	reusing.defaults = old
	for _, values := range []string{
		"",
		"image: {tag: 0.9.0, version: ''}",
		"{credentials: {existingSecret: mine}, gateway: {rollout: {strategy: all}, ingress: {enabled: true}, autoscaling: {enabled: true}}}",
		"{podSecurityContext: {runAsUser: null}, manager: {resources: null}, gateway: {replicas: null, rollout: {enabled: false}}}",
	} {
		if got, want := objectsIn(t, &reusing, "binnacle", values), objectsIn(t, resetting, "binnacle", values); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the objects differ from those without --reuse-values", values)
		}
	}
}
