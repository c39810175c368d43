package kubernetes

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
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
		"image: {tag: 0.1.0}",
		"{credentials: {existingSecret: mine}, gateway: {rollout: {strategy: all}, ingress: {enabled: true}, autoscaling: {enabled: true}}}",
		"{podSecurityContext: {runAsUser: null}, manager: {resources: null}, gateway: {replicas: null, rollout: {enabled: false}}}",
	} {
		if got, want := objectsIn(t, &reusing, "binnacle", values), objectsIn(t, resetting, "binnacle", values); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the objects differ from those without --reuse-values", values)
		}
	}
}

// TestOldImages checks that programs of 0.1 get only flags that they know, and tokens that a person creates.
func TestOldImages(t *testing.T) {
	var known string
	for _, release := range []string{"b3688dc", "a075f30"} {
		list, err := os.ReadFile("../../internal/testing/released/testdata/" + release + "/flags.txt")
		if err != nil {
			t.Fatal(err)
		}
		known += string(list)
	}
	checkFlag := func(command, name string) {
		t.Helper()
		if !regexp.MustCompile(`(?m)^` + command + `( -\w)? ` + name + `(\s|=|$)`).MatchString(known) {
			t.Errorf("%s of 0.1 has no flag %s", command, name)
		}
	}
	for _, image := range []string{"{tag: 0.1.0}", "{tag: v0.1.0-dev.1}", "{tag: stable, version: 0.1.0}"} {
		all := objectsIn(t, &cluster{}, "binnacle", "{image: "+image+", manager: {replicas: 3}, serviceMonitor: {enabled: true}, gateway: {config: {endpoints: [{endpoint: /orders}]}}}")
		for name, text := range all["ConfigMap/binnacle-manager"].(*core.ConfigMap).Data {
			flags := parse(t, text).Object
			for key := range flags {
				checkFlag("binnacle-manager run", "--"+key)
			}
			if first := name == "binnacle-manager-0.yaml"; flags["join-or-create"] != first || strings.Count(flags["join"].(string), ":9899") != 2 {
				t.Errorf("%s: got %v; want it to join the two others, and only the first to create", name, flags)
			}
		}
		gateway := all["Deployment/binnacle-gateway"].(*apps.Deployment).Spec.Template.Spec.Containers[0]
		for _, arg := range gateway.Args[1:] {
			name, _, _ := strings.Cut(arg, "=")
			checkFlag("binnacle-gateway run", name)
		}
		if gateway.StartupProbe != nil || !strings.Contains(ownFile(all), "/orders") {
			t.Errorf("%s: the gateways do not serve gateway.config at once", image)
		}
		text, _ := json.Marshal(all)
		for part, want := range map[string]bool{`"Job/`: false, "binnacle-credentials": false, "binnacle-join-token": true, "binnacle-reader-token": true, "tokens/admin.token": true} {
			if got := strings.Contains(string(text), part); got != want {
				t.Errorf("%s: the objects contain %s: got %v; want %v", image, part, got, want)
			}
		}
	}
	if args := objects(t, "binnacle", "image: {tag: 0.10.0}")["Deployment/binnacle-gateway"].(*apps.Deployment).Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--label=host=$(POD_HOST)") {
		t.Error("0.10.0 is taken for 0.1")
	}
}
