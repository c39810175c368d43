package kubernetes

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
)

var update = flag.Bool("update", false, "rewrite the plain manifests")

// variants holds values by the name of their release.
var variants = map[string]string{
	"binnacle":              "",
	strings.Repeat("x", 53): "manager: {replicas: 5}",
	"managers":              "gateway: {enabled: false}",
	"gateways":              "{manager: {enabled: false}, gateway: {replicas: null, cluster: {manager: 'm.example:9899', gossip: 'off'}}}",
	"full": `
image: {registry: registry.example.com/a/, tag: "1", pullSecrets: [{name: pull}]}
extraObjects: [{apiVersion: v1, kind: ServiceAccount, metadata: {name: extra}}]
manager:
  replicas: 3
  config: {tls: auto, traces-sample: ["errors: status=error keep=100%"]}
  restore: {volume: {persistentVolumeClaim: {claimName: backups}}, identitySecret: age}
  recover: {label: first}
  ingress: {enabled: true}
  envFrom: [{secretRef: {name: env}}]
  sidecars: [{name: proxy, image: proxy}]
  persistence: {storageClass: fast}
  nodeSelector: {disk: ssd}
  env: [{name: GOGC, value: "200"}]
  podLabels: {team: a}
gateway:
  kind: StatefulSet
  bootstrapFromPeers: true
  maxUnavailable: 10%
  cluster: {group: edge, labels: {zone: a}}
  config: {port: 9000, endpoints: [{endpoint: "/u/{id}", backend: [{host: ["http://users"], url_pattern: "/{id}"}]}]}
  tolerations: [{operator: Exists}]
  volumes: [{name: keys, secret: {secretName: keys}}]
  volumeMounts: [{name: keys, mountPath: /keys}]
  service: {type: LoadBalancer, annotations: {a: b}, externalTrafficPolicy: Local}
  rollout: {manager: "https://m.example:9897", caSecret: ca, gitURL: "https://git.example/a", commit: "1234567", podLabels: {team: a}}
  autoscaling: {enabled: true, behavior: {scaleDown: {stabilizationWindowSeconds: 60}}}
  ingress: {enabled: true, className: a, hosts: [a.example], tls: [{secretName: tls}]}
  httpRoute: {enabled: true, parentRefs: [{name: edge}]}
  initContainers: [{name: fetch, image: fetch}]
networkPolicy: {nodesFrom: [], trafficFrom: [{ipBlock: {cidr: 10.0.0.0/8}}]}
dashboards: {enabled: true}
serviceMonitor: {enabled: true, labels: {release: p}, tlsConfig: {serverName: localhost}}
prometheusRule: {enabled: true}
`,
}

// TestReferences follows the names and selectors by which objects refer to each other.
func TestReferences(t *testing.T) {
	for release, values := range variants {
		all := objectsIn(t, &cluster{}, release, values)
		var pods []core.PodTemplateSpec
		for key, o := range all {
			switch o := o.(type) {
			case *apps.Deployment:
				pods = append(pods, o.Spec.Template)
			case *batch.Job:
				pods = append(pods, o.Spec.Template)
				if len(o.Name) > 63 {
					t.Errorf("%s: the name is too long", key)
				}
			case *apps.StatefulSet:
				pods = append(pods, o.Spec.Template)
				if len(o.Name) > 52 || all["Service/"+o.Spec.ServiceName] == nil {
					t.Errorf("%s: the name is too long, or there is no Service %s", key, o.Spec.ServiceName)
				}
			}
		}
		for _, pod := range pods {
			for _, v := range pod.Spec.Volumes {
				if v.ConfigMap != nil && all["ConfigMap/"+v.ConfigMap.Name] == nil {
					t.Errorf("there is no ConfigMap %s", v.ConfigMap.Name)
				}
				if v.Secret != nil && strings.HasSuffix(v.Secret.SecretName, "-credentials") {
					secret := all["Secret/"+v.Secret.SecretName].(*core.Secret)
					for _, item := range v.Secret.Items {
						if secret.Data[item.Key] == nil {
							t.Errorf("the Secret %s has no key %s", secret.Name, item.Key)
						}
					}
				}
			}
		}
		for key, o := range all {
			portsOf := func(selector map[string]string) []core.ContainerPort {
				selected := slices.DeleteFunc(slices.Clone(pods), func(p core.PodTemplateSpec) bool {
					return !labels.SelectorFromSet(selector).Matches(labels.Set(p.Labels))
				})
				if len(selected) != 1 {
					t.Fatalf("%s selects %d workloads; want 1", key, len(selected))
				}
				return selected[0].Spec.Containers[0].Ports
			}
			switch o := o.(type) {
			case *policy.PodDisruptionBudget:
				portsOf(o.Spec.Selector.MatchLabels)
			case *core.Service:
				if faults := validation.IsDNS1035Label(o.Name); faults != nil {
					t.Errorf("%s: %v", key, faults)
				}
				for _, port := range o.Spec.Ports {
					if !slices.ContainsFunc(portsOf(o.Spec.Selector), func(p core.ContainerPort) bool { return p.Name == port.TargetPort.StrVal }) {
						t.Errorf("%s: the pod has no port %s", key, port.TargetPort.StrVal)
					}
				}
			case *networking.NetworkPolicy:
				open := map[int32]bool{}
				for _, rule := range o.Spec.Ingress {
					for _, p := range rule.Ports {
						open[p.Port.IntVal] = true
					}
				}
				for _, p := range portsOf(o.Spec.PodSelector.MatchLabels) {
					if !open[p.ContainerPort] {
						t.Errorf("%s closes the port %s to everybody", key, p.Name)
					}
				}
			}
		}
	}
}

func TestManagersShareTheirList(t *testing.T) {
	all := objects(t, "binnacle", "manager: {replicas: 3, recover: {label: a, ordinal: 1}}")
	for i := range 3 {
		flags := parse(t, all["ConfigMap/binnacle-manager"].(*core.ConfigMap).Data[fmt.Sprintf("binnacle-manager-%d.yaml", i)]).Object
		if members := flags["members"].([]any); len(members) != 3 || members[i] != flags["advertise-addr"] {
			t.Errorf("manager %d: got %v; want three members, with itself in this place", i, flags)
		}
		if _, got := flags["recover-once"]; got != (i == 1) {
			t.Errorf("manager %d: got recover-once %v; want it only at manager 1", i, got)
		}
	}
	checksum := func(values string) string {
		return objects(t, "binnacle", values)["StatefulSet/binnacle-manager"].(*apps.StatefulSet).Spec.Template.Annotations["checksum/config"]
	}
	if checksum("manager: {replicas: 3}") == checksum("manager: {replicas: 5}") {
		t.Error("the managers do not restart when their list changes")
	}
}

func TestGatewayWaitsForRevision(t *testing.T) {
	for values, want := range map[string]bool{
		"{}":                          true,
		"{waitForRevision: false}":    false,
		"{config: {endpoints: [{}]}}": true,
		"{config: {endpoints: [{}]}, waitForRevision: true}":     true,
		"{config: {endpoints: [{}]}, rollout: {enabled: false}}": true,
	} {
		pod := objects(t, "binnacle", "gateway: "+values)["Deployment/binnacle-gateway"].(*apps.Deployment).Spec.Template
		if got := pod.Spec.Containers[0].StartupProbe != nil; got != want {
			t.Errorf("%s: got a startup probe %v; want %v", values, got, want)
		}
	}
}

func TestProgramsAcceptTheirFiles(t *testing.T) {
	const bin = "../../bin/"
	help, err := exec.Command(bin+"binnacle-manager", "run", "--help").Output()
	if err != nil {
		t.Skipf("needs the programs of make build: %v", err)
	}
	all := objects(t, "full", variants["full"])
	for name, text := range all["ConfigMap/full-binnacle-manager"].(*core.ConfigMap).Data {
		for key := range parse(t, text).Object {
			if !strings.Contains(string(help), "  --"+key+" ") {
				t.Errorf("%s: the manager has no flag --%s", name, key)
			}
		}
	}
	file := filepath.Join(t.TempDir(), "krakend.json")
	if err := os.WriteFile(file, []byte(all["ConfigMap/full-binnacle-gateway"].(*core.ConfigMap).Data["krakend.json"]), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{file, "../linux/krakend.json"} {
		if out, err := exec.Command(bin+"binnacle-gateway", "check", "--lint", "-c", file).CombinedOutput(); err != nil {
			t.Errorf("check %s: %v\n%s", file, err, out)
		}
	}
}

func TestMonitoring(t *testing.T) {
	all := objects(t, "full", variants["full"])
	want, err := os.ReadFile("../../grafana/dashboards/fleet.json")
	if err != nil {
		t.Fatal(err)
	}
	if all["ConfigMap/full-binnacle-dashboard-fleet"].(*core.ConfigMap).Data["binnacle-fleet.json"] != string(want) {
		t.Error("the ConfigMap differs from fleet.json")
	}
	if groups, _, err := unstructured.NestedSlice(all["PrometheusRule/full-binnacle"].(*unstructured.Unstructured).Object, "spec", "groups"); len(groups) == 0 {
		t.Errorf("the PrometheusRule has no groups: %v", err)
	}
}

func TestBadValues(t *testing.T) {
	for values, want := range map[string]string{
		"manager: {replicas: 2}":                                                "replicas",
		"manager: {enabled: false}":                                             "gateway.cluster.manager",
		"manager: {config: {data-dir: /x}}":                                     "manager.config.data-dir",
		"gateway: {replica: 2}":                                                 "replica",
		"gateway: {kind: DaemonSet}":                                            "kind",
		"gateway: {preStopSeconds: 60}":                                         "terminationGracePeriodSeconds",
		"manager: {replicas: 3, joinSecret: {create: false}}":                   "manager.joinSecret.name",
		"manager: {config: {metrics-retension: 1h}}":                            "--metrics-retension",
		"manager: {config: {from: x}}":                                          "--from",
		"manager: {config: {telemetry: {metrics: {raed: x}}}}":                  "--metrics-raed",
		"manager: {recover: {label: a, ordinal: 1}}":                            "manager.recover.ordinal",
		"manager: {restore: {volume: {emptyDir: {}}}}":                          "identitySecret",
		"gateway: {cluster: {gruop: edge}}":                                     "gruop",
		"gateway: {cluster: {allow: {file: [/a]}}}":                             "file",
		"gateway: {httpRoute: {enabled: true}}":                                 "gateway.httpRoute.parentRefs",
		"image: {digest: {gateway: abc}}":                                       "digest",
		"{manager: {config: {tls: auto}}, gateway: {rollout: {enabled: true}}}": "gateway.rollout.manager",
		"{manager: {enabled: false}, gateway: {cluster: {manager: m}, rollout: {manager: 'http://m'}}}": "tokenSecret",
	} {
		if _, err := render("binnacle", values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want an error that names %s", values, err, want)
		}
	}
}

// TestManifests keeps the plain manifests equal to the chart. They hold no Secret,
// since everybody can read them.
func TestManifests(t *testing.T) {
	for file, values := range map[string]string{
		"single.yaml": "credentials: {existingSecret: binnacle-credentials}",
		"group.yaml":  "{credentials: {existingSecret: binnacle-credentials}, manager: {replicas: 3, joinSecret: {name: binnacle-manager-group}}}",
	} {
		documents, err := render("binnacle", values)
		if err != nil {
			t.Fatal(err)
		}
		want := "# Rendered from the chart by `make manifests`. docs/reference/kubernetes.md explains its use.\n" + strings.Join(documents, "---\n")
		if *update {
			if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := os.ReadFile(file); string(got) != want {
			t.Errorf("%s differs from the chart: run make manifests", file)
		}
	}
}
