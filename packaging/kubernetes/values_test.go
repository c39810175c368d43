package kubernetes

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestValues looks for the effect of each value in the JSON of an object. A text that
// begins with "!" must be absent.
func TestValues(t *testing.T) {
	const gateway, manager, job = "Deployment/binnacle-gateway", "StatefulSet/binnacle-manager", "Job/binnacle-rollout"
	digest := "sha256:" + strings.Repeat("a", 64)
	f := func(values, key string, texts ...string) {
		t.Helper()
		o := objectsIn(t, &cluster{}, "binnacle", values)[key]
		if o == nil {
			t.Errorf("%s: there is no %s", values, key)
			return
		}
		got, _ := json.Marshal(o)
		for _, text := range texts {
			if part, absent := strings.CutPrefix(text, "!"); strings.Contains(string(got), part) == absent {
				t.Errorf("%s: got %s; want %s", values, got, text)
			}
		}
	}
	f("nameOverride: api", "Service/binnacle-api-gateway")
	f("fullnameOverride: api", "ConfigMap/api-gateway", "api-manager.binnacle.svc")
	f("image: {digest: {gateway: '"+digest+"'}}", gateway, "@"+digest)
	f("image: {digest: {manager: '"+digest+"'}}", job, "@"+digest)
	f("credentials: {existingSecret: mine}", manager, `"secretName":"mine"`)
	f("credentials: {existingSecret: mine}", gateway, `"secretName":"mine","items":[{"key":"join-short-lived.default"`)
	f("gateway: {kind: StatefulSet, cluster: {group: edge}}", "StatefulSet/binnacle-gateway", `"key":"join.edge"`)
	f("gateway: {tokenSecret: mine}", gateway, `"secretName":"mine","items":[{"key":"token"`)
	f("serviceMonitor: {enabled: true}", "ServiceMonitor/binnacle-manager", `{"key":"reader","name":"binnacle-credentials"}`)
	f(`extraObjects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: "{{ .Release.Name }}-a"}}]`, "ConfigMap/binnacle-a")
	f(`extraObjects: ["apiVersion: v1\nkind: ConfigMap\nmetadata: {name: {{ .Release.Name }}-a}"]`, "ConfigMap/binnacle-a")

	for component, workload := range map[string]string{"manager": manager, "gateway": gateway} {
		name := "binnacle-" + component
		f(component+": {envFrom: [{secretRef: {name: e}}], initContainers: [{name: i}], sidecars: [{name: s}]}", workload,
			`"envFrom":[{"secretRef":{"name":"e"}}]`, `"initContainers":[{"name":"i"`, `},{"name":"s"`)
		f(component+": {service: {type: LoadBalancer, externalTrafficPolicy: Local, loadBalancerClass: c, loadBalancerSourceRanges: [192.0.2.0/24]}}",
			"Service/"+name, `"externalTrafficPolicy":"Local"`, `"loadBalancerClass":"c"`, "192.0.2.0/24")
		f(component+": {ingress: {enabled: true, className: c, annotations: {a: b}, hosts: [a.example, b.example], path: /api, tls: [{secretName: t}]}}",
			"Ingress/"+name, `"ingressClassName":"c"`, `"a":"b"`, `"host":"b.example"`, `"path":"/api"`, `"secretName":"t"`, `"service":{"name":"`+name)
		f(component+": {httpRoute: {enabled: true, annotations: {a: b}, parentRefs: [{name: p}], hostnames: [a.example], path: /api}}",
			"HTTPRoute/"+name, `"parentRefs":[{"name":"p"}]`, `"a":"b"`, "a.example", `"value":"/api"`, `"backendRefs":[{"name":"`+name)
	}

	const autoscaler = "HorizontalPodAutoscaler/binnacle-gateway"
	f("gateway: {autoscaling: {enabled: true}}", gateway, `!"replicas"`)
	f("gateway: {kind: StatefulSet, autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 4, targetCPUUtilizationPercentage: 50}}",
		autoscaler, `"kind":"StatefulSet"`, `"minReplicas":2,"maxReplicas":4`, `"averageUtilization":50`)
	f("gateway: {autoscaling: {enabled: true, metrics: [{type: Pods}], behavior: {scaleUp: {selectPolicy: Min}}}}", autoscaler, "Pods", "Min", "!cpu")

	f("manager: {config: {telemetry: {metrics: {read: 'http://m'}}}}", "ConfigMap/binnacle-manager", "read: http://m")
	const restore = "manager: {restore: {volume: {secret: {secretName: b}}, file: f, identitySecret: i}}"
	f(restore, "ConfigMap/binnacle-manager", "/run/restore/f")
	f(restore, manager, `"secretName":"b"`, `"secretName":"i"`)

	f("", job, "--rollout=steps", "--inconclusive=promote", "--keep-edits", "--group=default")
	f("", job, "--wait-for-label=allow=")
	f("", gateway, "--label=allow=")
	f("gateway: {kind: StatefulSet}", job, "!--wait-for-label")
	f("gateway: {rollout: {steps: 1/9s, inconclusive: abort}}", job, "--steps=1/9s", "--inconclusive=abort")
	f("gateway: {rollout: {strategy: all, overwriteEdits: true}}", job, "--rollout=all", "!--steps", "!--keep-edits")
	f("gateway: {rollout: {gitURL: 'https://g', commit: abc, args: [--yes]}}", job, "--git=https://g", "--commit=abc", "--yes")
	f("gateway: {rollout: {podLabels: {a: b}, podAnnotations: {c: d}, resources: {limits: {cpu: 7}}}}", job, `"a":"b"`, `"c":"d"`, `"cpu":"7"`)
	f("{manager: {enabled: false}, gateway: {cluster: {manager: m, group: edge}, rollout: {manager: 'https://m', caSecret: ca, tokenSecret: t}}}",
		job, "https://m", "--group=edge", `"secretName":"ca"`, `"secretName":"t"`)
}
