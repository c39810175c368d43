//go:build linux

package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

// release is an installation with the name binnacle, in a namespace of its own.
type release struct {
	namespace string
	// chart is the chart's folder, and tag that of the images.
	chart, tag         string
	managers, gateways int
	// endpoints holds the backend's path for each endpoint.
	endpoints map[string]string
	// set holds more values, as for --set.
	set []string
}

// newRelease creates a namespace with volumes, and removes it at the end of the test.
func newRelease(t *testing.T, name string) *release {
	r := &release{
		namespace: name + "-" + strings.ToLower(rand.Text()[:4]), chart: "./chart", tag: "test",
		managers: 1, gateways: 3, endpoints: map[string]string{"/orders": "/ok"},
	}
	items := []object{{"apiVersion": "v1", "kind": "Namespace", "metadata": object{"name": r.namespace}}}
	for i := range 10 {
		// Unlike hostPath volumes, local ones obey fsGroup.
		name := fmt.Sprint(r.namespace, "-", i)
		path := must(os.Getwd()) + "/volumes/" + name
		if err := os.MkdirAll(path, 0o755); err != nil {
			t.Fatal(err)
		}
		items = append(items, object{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": object{"name": name}, "spec": object{
			"capacity": object{"storage": "20Gi"}, "accessModes": []string{"ReadWriteOnce"}, "local": object{"path": path},
			"nodeAffinity": object{"required": object{"nodeSelectorTerms": []object{{"matchExpressions": []object{{"key": "kubernetes.io/hostname", "operator": "Exists"}}}}}},
		}})
	}
	run(t, "kubectl", "create", "-f", write(t, "namespace.json", object{"apiVersion": "v1", "kind": "List", "items": items}))
	t.Cleanup(func() {
		if _, keep := os.LookupEnv("KEEP"); !keep || !t.Failed() {
			run(t, "kubectl", "delete", "namespace", r.namespace, "--wait=false")
		}
	})
	return r
}

// values returns the arguments of Helm that follow its command.
func (r *release) values(t *testing.T) []string {
	endpoints := []object{}
	for _, path := range slices.Sorted(maps.Keys(r.endpoints)) {
		endpoints = append(endpoints, object{"endpoint": path, "backend": []object{{"host": []string{backendURL}, "url_pattern": r.endpoints[path]}}})
	}
	// All pods must fit on one small machine.
	resources := object{"requests": object{"cpu": "10m", "memory": "64Mi"}}
	args := []string{"binnacle", r.chart, "--namespace", r.namespace, "--values", write(t, r.namespace+".json", object{
		"image":   object{"registry": "localhost", "tag": r.tag, "pullPolicy": "Never"},
		"manager": object{"replicas": r.managers, "resources": resources},
		"gateway": object{"replicas": r.gateways, "resources": resources, "config": object{"endpoints": endpoints}},
	})}
	for _, s := range r.set {
		args = append(args, "--set", s)
	}
	return args
}

func (r *release) tryHelm(t *testing.T, command string, flags ...string) error {
	_, err := try("helm", slices.Concat([]string{command, "--timeout=10m"}, r.values(t), flags)...)
	return err
}

// helm installs or upgrades the release, and waits for it.
func (r *release) helm(t *testing.T, command string) {
	t.Helper()
	if err := r.tryHelm(t, command, "--wait"); err != nil {
		t.Fatal(err)
	}
}

func (r *release) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "kubectl", append([]string{"--namespace", r.namespace}, args...)...)
}

func (r *release) host(service string) string {
	return "binnacle-" + service + "." + r.namespace + ".svc.cluster.local"
}

// adminToken returns the token in the credentials, or nothing if they cannot be read.
func (r *release) adminToken() string {
	var secret core.Secret
	if get("/api/v1/namespaces/"+r.namespace+"/secrets/binnacle-credentials", &secret) == nil {
		return string(secret.Data["admin"])
	}
	return ""
}

// replaceAdminToken puts a new admin token into the credentials, and returns it.
func (r *release) replaceAdminToken(t *testing.T) string {
	token := rand.Text() + rand.Text()
	r.kubectl(t, "patch", "secret/binnacle-credentials", "--patch", fmt.Sprintf(`{"stringData": {"admin": %q}}`, token))
	return token
}

// binnacle runs the command line as the admin.
func (r *release) binnacle(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "binnacle", append(args, "--manager", "http://"+r.host("manager")+":9897", "--token-file", write(t, "admin.token", r.adminToken()))...)
}

// read gets a path of the managers' API.
func (r *release) read(path string, out any) error {
	return readAt(r.host("manager"), r.adminToken(), path, out)
}

func readAt(host, token, path string, out any) error {
	req := must(http.NewRequest(http.MethodGet, "http://"+host+":9897"+path, nil))
	req.Header.Set("Authorization", "Bearer "+token)
	return decode(trafficClient, req, out)
}

// clusterID waits until all managers form one writable group of the declared size.
func (r *release) clusterID(t *testing.T) (id string) {
	t.Helper()
	eventually(t, func() error {
		ids := map[string]bool{}
		for i := range r.managers {
			var cluster struct{ ID string }
			var group struct {
				Managers []struct {
					SilentSince string `json:"silent_since"`
				}
				Writable bool
				Summary  string
			}
			host := fmt.Sprintf("binnacle-manager-%d.%s", i, r.host("manager-peers"))
			if err := readAt(host, r.adminToken(), "/v1/cluster", &cluster); err != nil {
				return err
			}
			if err := readAt(host, r.adminToken(), "/v1/managers", &group); err != nil {
				return err
			}
			heard := 0
			for _, m := range group.Managers {
				if m.SilentSince == "" {
					heard++
				}
			}
			if len(group.Managers) != r.managers || heard != r.managers || !group.Writable {
				return fmt.Errorf("manager %d: %s", i, group.Summary)
			}
			id, ids[cluster.ID] = cluster.ID, true
		}
		if len(ids) != 1 {
			return fmt.Errorf("the managers form %d clusters", len(ids))
		}
		return nil
	})
	return id
}

type node struct {
	ID, Name string
	Labels   map[string]string
}

func (r *release) nodes() ([]node, error) {
	var list struct{ Items []node }
	err := r.read("/v1/nodes", &list)
	return list.Items, err
}

func (r *release) pods(t *testing.T, component string) []core.Pod {
	t.Helper()
	var list core.PodList
	if err := get("/api/v1/namespaces/"+r.namespace+"/pods?labelSelector=app.kubernetes.io/component="+component, &list); err != nil {
		t.Fatal(err)
	}
	return list.Items
}

// processes changes when a manager or a gateway is replaced or restarted.
func (r *release) processes(t *testing.T) (ids []string) {
	for _, pod := range append(r.pods(t, "manager"), r.pods(t, "gateway")...) {
		ids = append(ids, pod.Status.ContainerStatuses[0].ContainerID)
	}
	return ids
}

// serves checks that each gateway responds to these paths now.
func (r *release) serves(t *testing.T, paths ...string) {
	t.Helper()
	for _, pod := range r.pods(t, "gateway") {
		for _, path := range paths {
			if err := request("http://" + pod.Status.PodIP + ":8080" + path); err != nil && pod.DeletionTimestamp == nil {
				t.Errorf("%s: %v", pod.Name, err)
			}
		}
	}
}

// settle waits until the declared gateways are ready and up to date, and no others are left.
func (r *release) settle(t *testing.T) {
	t.Helper()
	eventually(t, func() error {
		var d apps.Deployment
		if err := get("/apis/apps/v1/namespaces/"+r.namespace+"/deployments/binnacle-gateway", &d); err != nil {
			return err
		}
		if n := int32(r.gateways); d.Status.ObservedGeneration != d.Generation || d.Status.UpdatedReplicas != n || d.Status.ReadyReplicas != n || len(r.pods(t, "gateway")) != r.gateways {
			return fmt.Errorf("the gateways have not settled: %s", must(json.Marshal(d.Status)))
		}
		return nil
	})
}

// describe logs what helps to understand a failure.
func (r *release) describe(t *testing.T) {
	for _, command := range []string{
		"get pods,jobs,pvc", "events --types=Warning",
		"logs --prefix --tail=25 --ignore-errors --max-log-requests=20 --selector=app.kubernetes.io/name=binnacle",
	} {
		out, err := try("kubectl", strings.Fields("--namespace "+r.namespace+" "+command)...)
		t.Logf("kubectl %s: %v\n%s", command, err, out)
	}
}
