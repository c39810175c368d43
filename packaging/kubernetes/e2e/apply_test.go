//go:build linux

package e2e

import (
	"crypto/rand"
	"os"
	"regexp"
	"strings"
	"testing"
)

// prepareCredentials creates the Secret that docs/reference/kubernetes.md describes.
func (r *release) prepareCredentials(t *testing.T) {
	args := []string{"create", "secret", "generic", "binnacle-credentials"}
	for _, key := range []string{"admin", "admin.rollout", "reader", "join-short-lived.default"} {
		args = append(args, "--from-literal="+key+"="+rand.Text()+rand.Text())
	}
	r.kubectl(t, args...)
}

// apply applies manifests as docs/reference/kubernetes.md describes, and waits for their Job.
func (r *release) apply(t *testing.T, manifests string) {
	t.Helper()
	const jobs = "--selector=app.kubernetes.io/component=rollout"
	r.kubectl(t, "delete", "jobs", jobs)
	r.kubectl(t, "apply", "-f", write(t, "apply.yaml", manifests))
	r.kubectl(t, "wait", "jobs", jobs, "--for=condition=Complete", "--timeout=5m")
	r.settle(t)
}

func applyTemplate(t *testing.T) {
	r := newRelease(t, "template")
	r.prepareCredentials(t)
	apply := func() { r.apply(t, run(t, "helm", append([]string{"template"}, r.values(t)...)...)) }
	r.step(t, "helm template and kubectl apply", func() {
		apply()
		r.serves(t, "/orders")
	})
	r.step(t, "the same with a new endpoint, and a new admin token", func() {
		r.endpoints["/new"] = "/ok"
		r.withoutRestart(t, func() {
			old := r.adminToken()
			r.replaceAdminToken(t)
			apply()
			r.clusterID(t)
			if readAt(r.host("manager"), old, "/v1/cluster", &object{}) == nil {
				t.Error("the replaced admin token still works")
			}
		})
		r.serves(t, "/new")
	})
}

func applyManifest(t *testing.T) {
	r := newRelease(t, "manifest")
	r.prepareCredentials(t)
	manifest := imageName.ReplaceAllString(string(must(os.ReadFile("single.yaml"))), `"localhost/$1:test"`)
	manifest = strings.NewReplacer(
		`namespace: "binnacle"`, "namespace: "+r.namespace, ".binnacle.svc", "."+r.namespace+".svc", "cpu: 250m", "cpu: 10m",
		`"endpoints": []`, `"endpoints": [{"endpoint": "/orders", "backend": [{"host": ["`+backendURL+`"], "url_pattern": "/ok"}]}]`,
	).Replace(manifest)
	r.step(t, "kubectl apply of single.yaml", func() {
		r.apply(t, manifest)
		r.serves(t, "/orders")
	})
}

var imageName = regexp.MustCompile(`"(binnacle-\w+):[\d.]+"`)
