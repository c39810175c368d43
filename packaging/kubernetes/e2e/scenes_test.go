//go:build linux

package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

func TestKubernetes(t *testing.T) {
	tools := os.Getenv("BINNACLE_KUBERNETES")
	switch {
	case os.Getenv("BINNACLE_IN_CLUSTER") != "":
	case tools == "":
		t.Skip("run make test-kubernetes")
	default:
		runInCluster(t, tools)
		return
	}
	for _, file := range []string{"current.tar", "released.tar", "stock.tar"} {
		run(t, "ctr", "--namespace=k8s.io", "images", "import", file)
	}
	startBackend(t)
	defer func() { t.Log("\nstep | failed requests | time\n" + strings.Join(results, "\n")) }()

	// These scenes share a release, and each can also run alone.
	t.Run("Helm", func(t *testing.T) {
		r := newRelease(t, "helm")
		r.managers = 3
		identity := must(age.GenerateX25519Identity())
		r.set = []string{"manager.config.backup-recipient=" + identity.Recipient().String()}
		r.step(t, "install", func() {
			r.helm(t, "install")
			r.serves(t, "/orders")
		})
		t.Run("GoodConfig", r.goodConfig)
		t.Run("BadConfig", r.badConfig)
		t.Run("FirstVariable", r.firstVariable)
		t.Run("EvictedCanary", r.evictedCanary)
		t.Run("ScaleGateways", r.scaleGateways)
		t.Run("ScaleManagers", r.scaleManagers)
		t.Run("LostVolume", r.lostVolume)
		t.Run("LostQuorum", r.lostQuorum)
		t.Run("NoManager", r.noManager)
		t.Run("Restore", func(t *testing.T) { r.restore(t, identity) })
	})
	t.Run("OnlyExports", func(t *testing.T) {
		t.Run("GeneratedSecret", func(t *testing.T) { onlyExports(t, false) })
		t.Run("OwnSecret", func(t *testing.T) { onlyExports(t, true) })
	})
	t.Run("Pipeline", pipeline)
	t.Run("Apply", func(t *testing.T) {
		t.Run("Template", applyTemplate)
		t.Run("Manifest", applyManifest)
	})
	t.Run("Upgrade", func(t *testing.T) {
		t.Run("Edited", upgradeEdited)
		t.Run("Unedited", upgradeUnedited)
	})
}

// results has a line for each step.
var results []string

// measure sends traffic while action runs.
func (r *release) measure(t *testing.T, name string, action func()) (tr *traffic) {
	t.Helper()
	began := time.Now()
	tr = startTraffic(r.host("gateway"), "/orders")
	defer func() {
		tr.end()
		results = append(results, fmt.Sprintf("%s | %d of %d | %v", name, tr.failed, tr.sent, time.Since(began).Round(time.Second)))
		t.Log(results[len(results)-1])
		if t.Failed() {
			r.describe(t)
		}
	}()
	action()
	return tr
}

// step is measure for an action that must cost no request.
func (r *release) step(t *testing.T, name string, action func()) {
	t.Helper()
	if tr := r.measure(t, name, action); tr.failed > 0 || tr.sent == 0 {
		t.Errorf("%s: %d of %d requests failed, the first %v", name, tr.failed, tr.sent, tr.firstError)
	}
}

// withoutRestart checks that action replaces and restarts no pod.
func (r *release) withoutRestart(t *testing.T, action func()) {
	t.Helper()
	before := r.processes(t)
	action()
	if after := r.processes(t); !slices.Equal(before, after) {
		t.Errorf("the containers changed from %v to %v", before, after)
	}
}

func (r *release) goodConfig(t *testing.T) {
	r.step(t, "a good configuration", func() {
		r.endpoints["/new"] = "/ok"
		r.withoutRestart(t, func() { r.helm(t, "upgrade") })
		r.serves(t, "/orders", "/new")
	})
}

func (r *release) badConfig(t *testing.T) {
	r.withoutRestart(t, func() {
		tr := r.measure(t, "a bad configuration, on the canary", func() {
			r.endpoints["/orders"] = "/broken"
			err := r.tryHelm(t, "upgrade", "--wait")
			t.Log(err)
			if err == nil || !strings.Contains(err.Error(), "post-upgrade") {
				t.Errorf("the upgrade: got %v; want its hook to fail", err)
			}
			r.serves(t, "/orders")
		})
		if tr.failed == 0 || tr.failed > tr.sent/r.gateways {
			t.Errorf("%d of %d requests failed; want some, and at most the canary's share", tr.failed, tr.sent)
		}
		r.step(t, "helm rollback after it", func() {
			r.endpoints["/orders"] = "/ok"
			token := r.replaceAdminToken(t)
			run(t, "helm", "rollback", "binnacle", "--namespace", r.namespace, "--wait")
			if r.adminToken() != token {
				t.Error("the rollback brought a replaced admin token back")
			}
		})
	})
}

// firstVariable pushes a revision that only the pods of the same upgrade may run.
func (r *release) firstVariable(t *testing.T) {
	r.step(t, "the first use of a variable, which replaces the pods", func() {
		r.endpoints["/variable"] = "/ok"
		r.set = append(r.set, "gateway.config.name=${env:NAME}", "gateway.env[0].name=NAME", "gateway.env[0].value=shop")
		if err := r.tryHelm(t, "upgrade", "--set=gateway.rollout.strategy=all"); err != nil {
			t.Fatal(err)
		}
		r.settle(t)
		r.serves(t, "/variable")
	})
}

func (r *release) evictedCanary(t *testing.T) {
	r.step(t, "a rollout whose canary is evicted", func() {
		r.endpoints["/evicted"] = "/ok"
		upgraded := make(chan error, 1)
		args := append([]string{"upgrade", "--wait", "--timeout=10m"}, r.values(t)...)
		go func() { _, err := try("helm", args...); upgraded <- err }()
		var canary string
		eventually(t, func() error {
			for _, pod := range r.pods(t, "gateway") {
				if request("http://"+pod.Status.PodIP+":8080/evicted") == nil {
					canary = pod.Name
					return nil
				}
			}
			return errors.New("no pod has the new endpoint")
		})
		eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": canary}}
		r.kubectl(t, "create", "--raw", "/api/v1/namespaces/"+r.namespace+"/pods/"+canary+"/eviction", "-f", write(t, "eviction.json", eviction))
		if err := <-upgraded; err != nil {
			t.Fatal(err)
		}
		r.settle(t)
		r.serves(t, "/evicted")
	})
}

func (r *release) scaleGateways(t *testing.T) {
	r.step(t, "gateways 3, 5, 3", func() {
		for _, r.gateways = range []int{5, 3} {
			r.helm(t, "upgrade")
		}
		r.settle(t)
		eventually(t, func() error {
			nodes, err := r.nodes()
			if err == nil && (len(nodes) != 3 || nodes[0].Labels["host"] != "node1") {
				return fmt.Errorf("got the nodes %v; want three, with their machine as a label", nodes)
			}
			return err
		})
	})
}

// keepsCluster checks that the managers are the same cluster after action, and that they
// have a change from before it.
func (r *release) keepsCluster(t *testing.T, action func()) {
	t.Helper()
	id := r.clusterID(t)
	token := strings.TrimSpace(r.binnacle(t, "token", "create", "--role=viewer", "--name="+strings.ToLower(rand.Text())))
	action()
	if got := r.clusterID(t); got != id {
		t.Errorf("got the cluster %s; want %s", got, id)
	}
	eventually(t, func() error { return readAt(r.host("manager"), token, "/v1/cluster", &object{}) })
}

func (r *release) scaleManagers(t *testing.T) {
	for _, n := range []int{1, 3} {
		r.step(t, fmt.Sprintf("managers %d to %d", r.managers, n), func() {
			r.keepsCluster(t, func() {
				r.managers = n
				r.helm(t, "upgrade")
			})
		})
	}
}

func (r *release) lostVolume(t *testing.T) {
	r.step(t, "the first manager loses its volume while all restart", func() {
		r.keepsCluster(t, func() {
			r.kubectl(t, "delete", "pvc/data-binnacle-manager-0", "--wait=false")
			r.kubectl(t, "delete", "pods", "--selector=app.kubernetes.io/component=manager")
		})
	})
}

func (r *release) lostQuorum(t *testing.T) {
	r.step(t, "two managers lose their volumes, and the third recovers", func() {
		r.keepsCluster(t, func() {
			r.kubectl(t, "delete", "pvc", "data-binnacle-manager-0", "data-binnacle-manager-2", "--wait=false")
			r.kubectl(t, "delete", "pods", "binnacle-manager-0", "binnacle-manager-2")
			r.set = append(r.set, "manager.recover.ordinal=1", "manager.recover.label=first")
			if err := r.tryHelm(t, "upgrade", "--no-hooks"); err != nil {
				t.Fatal(err)
			}
			r.kubectl(t, "delete", "pod", "binnacle-manager-1")
			r.kubectl(t, "rollout", "status", "statefulset/binnacle-manager", "--timeout=5m")
		})
	})
}

func (r *release) noManager(t *testing.T) {
	r.step(t, "a gateway is replaced while no manager runs", func() {
		r.keepsCluster(t, func() {
			r.kubectl(t, "scale", "statefulset/binnacle-manager", "--replicas=0")
			eventually(t, func() error {
				if len(r.pods(t, "manager")) > 0 {
					return errors.New("managers still run")
				}
				return nil
			})
			r.kubectl(t, "delete", "pod", r.pods(t, "gateway")[0].Name)
			r.settle(t)
			for path := range r.endpoints {
				r.serves(t, path)
			}
			r.kubectl(t, "scale", "statefulset/binnacle-manager", fmt.Sprint("--replicas=", r.managers))
		})
	})
}

func (r *release) restore(t *testing.T, identity *age.X25519Identity) {
	id := r.clusterID(t)
	r.binnacle(t, "endpoint", "add", "GET", "/edited", "--backend="+backendURL+"/ok", "--rollout=all", "--wait")
	r.binnacle(t, "backup", "--include-key", "binnacle.backup")
	run(t, "helm", "uninstall", "binnacle", "--namespace", r.namespace)

	restored := newRelease(t, "restored")
	restored.endpoints = r.endpoints
	restored.set = append(r.set, "manager.recover.label=", "manager.restore.volume.secret.secretName=backup", "manager.restore.identitySecret=backup", "manager.restore.confirm=true")
	restored.kubectl(t, "create", "secret", "generic", "backup", "--from-file=binnacle.backup", "--from-literal=identity="+identity.String())
	restored.step(t, "restore into an empty namespace", func() {
		restored.helm(t, "install")
		if got := restored.clusterID(t); got != id {
			t.Errorf("got the cluster %s; want %s", got, id)
		}
		restored.serves(t, "/orders", "/edited")
	})
}
