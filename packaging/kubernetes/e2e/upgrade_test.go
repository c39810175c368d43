//go:build linux

package e2e

import (
	"testing"
)

// installReleased installs the chart and the images of the last release.
func installReleased(t *testing.T, name string, managers int) *release {
	r := newRelease(t, name)
	r.chart, r.tag, r.managers = "./released", "released", managers
	r.helm(t, "install")
	r.settle(t)
	return r
}

// upgradeFromReleased upgrades chart and images with the same values.
func (r *release) upgradeFromReleased(t *testing.T) {
	r.keepsCluster(t, func() {
		r.chart, r.tag = "./chart", "test"
		r.helm(t, "upgrade")
		r.settle(t)
	})
}

func upgradeEdited(t *testing.T) {
	r := installReleased(t, "edited", 3)
	r.binnacle(t, "endpoint", "add", "GET", "/edited", "--backend="+backendURL+"/ok", "--rollout=all", "--wait")
	r.step(t, "upgrade from the last release: three managers, edited on the page", func() {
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
	r.step(t, "upgrade from the last release: one manager", func() {
		r.upgradeFromReleased(t)
		r.serves(t, "/orders")
	})
}
