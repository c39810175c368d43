//go:build linux

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

// installReleased installs the released chart and images, with a join token made by hand.
func installReleased(t *testing.T, name string, managers int) *release {
	r := newRelease(t, name)
	r.chart, r.tag, r.managers = "./released", released, managers
	r.helm(t, "install")
	// That release keeps its admin token only on the first volume.
	var claim core.PersistentVolumeClaim
	if err := get("/api/v1/namespaces/"+r.namespace+"/persistentvolumeclaims/data-binnacle-manager-0", &claim); err != nil {
		t.Fatal(err)
	}
	r.token = strings.TrimSpace(string(must(os.ReadFile("volumes/" + claim.Spec.VolumeName + "/manager/tokens/admin.token"))))
	r.clusterID(t)
	r.kubectl(t, "create", "secret", "generic", "binnacle-join-token", "--from-literal=token="+r.binnacle(t, "token", "create", "--group=default"))
	// A change of a pod makes the kubelet update its Secrets at once.
	r.kubectl(t, "annotate", "pods", "--all", "example.com/token=created")
	eventually(t, func() error {
		nodes, err := r.nodes()
		if err == nil && len(nodes) != r.gateways {
			return fmt.Errorf("%d nodes have joined", len(nodes))
		}
		return err
	})
	return r
}

// upgradeFromReleased upgrades chart and images with the same values. The old admin token
// and the generated one must both work afterwards.
func (r *release) upgradeFromReleased(t *testing.T) {
	r.keepsCluster(t, func() {
		r.chart, r.tag = "./chart", "test"
		r.helm(t, "upgrade")
		r.settle(t)
	})
	r.token = ""
	r.clusterID(t)
}

func upgradeEdited(t *testing.T) {
	r := installReleased(t, "edited", 3)
	r.binnacle(t, "config", "push", "--rollout=all", write(t, "krakend.json", object{"version": 3, "endpoints": []object{
		{"endpoint": "/orders", "backend": []object{{"host": []string{backendURL}, "url_pattern": "/ok"}}},
	}}))
	r.binnacle(t, "endpoint", "add", "GET", "/edited", "--backend="+backendURL+"/ok", "--rollout=all", "--wait")
	r.step(t, "upgrade from "+released+": three managers, edited on the page", func() {
		r.upgradeFromReleased(t)
		r.serves(t, "/orders", "/edited")
	})
	r.step(t, "a change in git is refused until it may overwrite the edits", func() {
		r.endpoints["/new"] = "/ok"
		if err := r.tryHelm(t, "upgrade", "--wait"); err == nil {
			t.Error("the upgrade succeeded; want it to refuse to overwrite the edits")
		}
		r.serves(t, "/edited")
		r.set = []string{"gateway.rollout.overwriteEdits=true", "gateway.rollout.strategy=all", "gateway.rollout.args={--yes}"}
		r.helm(t, "upgrade")
		r.serves(t, "/new")
	})
}

func upgradeUnedited(t *testing.T) {
	r := installReleased(t, "unedited", 1)
	r.step(t, "upgrade from "+released+": one manager, no revision yet", func() {
		r.upgradeFromReleased(t)
		r.serves(t, "/orders")
	})
}
