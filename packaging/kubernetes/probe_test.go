package kubernetes

import (
	"slices"
	"testing"

	apps "k8s.io/api/apps/v1"
)

// With another folder than the agent's, the pod would never become ready.
func TestStartupProbeFollowsStateDir(t *testing.T) {
	gateway := objects(t, "binnacle", "gateway: {cluster: {state_dir: /data/edge}}")["Deployment/binnacle-gateway"].(*apps.Deployment)
	if got := gateway.Spec.Template.Spec.Containers[0].StartupProbe.Exec.Command; !slices.Contains(got, "--state-dir=/data/edge") {
		t.Errorf("the startup probe runs %q; want --state-dir=/data/edge", got)
	}
}
