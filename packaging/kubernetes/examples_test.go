package kubernetes

import (
	"os"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

func example(t *testing.T, name string) map[string]runtime.Object {
	t.Helper()
	values, err := os.ReadFile("chart/examples/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return objectsIn(t, &cluster{}, "binnacle", string(values))
}

func TestCapsOfASmallTeamFitItsClaim(t *testing.T) {
	// The audit log and the space that the manager keeps free take 512 MiB each.
	const otherBytes = 1 << 30
	all := example(t, "small-team.yaml")
	claim := all["StatefulSet/binnacle-manager"].(*apps.StatefulSet).Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage()
	var caps struct {
		Metrics int64 `json:"metrics-max-bytes"`
		Traces  int64 `json:"traces-max-bytes"`
	}
	file := all["ConfigMap/binnacle-manager"].(*core.ConfigMap).Data["binnacle-manager-0.yaml"]
	if err := yaml.Unmarshal([]byte(file), &caps); err != nil {
		t.Fatal(err)
	}
	if caps.Metrics == 0 || caps.Traces == 0 || caps.Metrics+caps.Traces+otherBytes >= claim.Value() {
		t.Errorf("got the caps %+v; want both, with room to spare in %s", caps, claim)
	}
}

func TestOpenShiftChoosesTheUser(t *testing.T) {
	all := example(t, "openshift.yaml")
	for _, pod := range []core.PodTemplateSpec{
		all["StatefulSet/binnacle-manager"].(*apps.StatefulSet).Spec.Template,
		all["Deployment/binnacle-gateway"].(*apps.Deployment).Spec.Template,
		all["Job/binnacle-rollout"].(*batch.Job).Spec.Template,
	} {
		c := pod.Spec.SecurityContext
		namesIDs := c.RunAsUser != nil || c.RunAsGroup != nil || c.FSGroup != nil
		if namesIDs || !*c.RunAsNonRoot {
			t.Errorf("%s: got %v; want runAsNonRoot without a user or group", pod.Spec.Containers[0].Name, c)
		}
	}
}
