//go:build e2e

package e2e

import (
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// inOwnNetwork runs body in a second test process with its own network namespace. The
// released data name fixed ports from 34000 up, which may be taken on this machine.
func inOwnNetwork(t *testing.T, body func()) {
	const (
		marker = "BINNACLE_TEST_OWN_NETWORK"
		setup  = `ip link set lo up && echo 40000 60000 >/proc/sys/net/ipv4/ip_local_port_range && exec "$0" "$@"`
	)
	if os.Getenv(marker) != "" {
		body()
		return
	}
	if time.Now().Before(released.Newest) {
		t.Skipf("the stored certificates are not valid before %v", released.Newest)
	}
	if out, err := exec.Command("unshare", "-rn", "sh", "-c", setup, "true").CombinedOutput(); err != nil {
		t.Skipf("this test needs unshare, ip and user namespaces: %v: %s", err, out)
	}
	mustRun(t, "env", marker+"=1", "unshare", "-rn", "sh", "-c", setup, must(os.Executable()), "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$", "-test.timeout=20m")
}

// keepEverything has the flags with which a manager lets nothing of an archive expire.
var keepEverything = []string{"--forget-after=0", "--metrics-retention=876000h", "--traces-retention=876000h", "--traffic-retention=876000h"}

// storedManager prepares a manager for the folder data of an unpacked archive.
func storedManager(t *testing.T, dir, data string, port int, flags ...string) *cluster {
	httpAddr, nodeAddr := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	return &cluster{t: t, dir: dir, base: "http://" + httpAddr, nodeAPI: nodeAddr, args: append([]string{
		"run", "--data-dir", filepath.Join(dir, data), "--tokens-dir", filepath.Join(dir, "tokens"),
		"--http-addr", httpAddr, "--node-addr", nodeAddr, "--gossip-addr=off", "--otlp-grpc-addr=", "--otlp-http-addr=",
	}, slices.Concat(keepEverything, flags)...)}
}

// runStoredNode starts a node of an unpacked archive, and waits until it serves path.
func (c *cluster) runStoredNode(name string, port int, path string) *node {
	c.t.Helper()
	n := &node{name: name, addr: fmt.Sprint("127.0.0.1:", port), conf: filepath.Join(c.dir, name, "krakend.json")}
	c.runNode(n)
	testkit.WaitFor(c.t, name+" serves "+path, func() error { return once(defaultClient, "http://"+n.addr+path) })
	return n
}

// awaitRecorded waits until the manager returns what the release did.
func (c *cluster) awaitRecorded(a released.Archive, sections ...string) {
	c.t.Helper()
	want := a.Recorded(c.t, sections...)
	testkit.WaitFor(c.t, fmt.Sprintf("the manager has %q", sections), func() error { return want.Compare(c.base, c.dir) })
}

// TestReleasedNodes resumes the stopped cluster of each release up to 0.4. TestReleasedData in
// package manager compares the manager's own data.
func TestReleasedNodes(t *testing.T) {
	testkit.Parallel(t)
	for _, a := range released.Archives(t, "spooled") {
		t.Run(a.String(), func(t *testing.T) {
			testkit.Parallel(t)
			inOwnNetwork(t, func() { testReleasedNodes(t, a) })
		})
	}
}

func testReleasedNodes(t *testing.T, a released.Archive) {
	// One server is both the backend of /orders and the remote engine.
	var forwarded testkit.Buffer
	server := &httptest.Server{Listener: must(net.Listen("tcp", "127.0.0.1:34061")), Config: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, err := gzip.NewReader(r.Body); err == nil {
				b, _ := io.ReadAll(body)
				_, _ = forwarded.Write(b)
			} else {
				fmt.Fprint(w, `{"ok": true}`)
			}
		}),
	}}
	server.Start()
	t.Cleanup(server.Close)
	dir := a.Unpack(t)
	queued := must(filepath.Glob(filepath.Join(dir, "manager/forward/metrics/*.queue")))
	c := storedManager(t, dir, "manager", 34000, "--license-keys", filepath.Join(dir, "license/issuer.key.pub"), "--forward-otlp", server.URL)
	members := []string{"gw-1", "gw-2", "edge-1"}
	if _, err := os.Stat(filepath.Join(dir, "guard-1")); err == nil {
		c.checkStoredCredentials()
		members = append(members, "guard-1", "guard-2")
	}
	c.runManager()
	if len(queued) > 0 {
		testkit.WaitFor(t, "the oldest queued metrics", func() bool { return strings.Contains(forwarded.String(), "old.temperature") })
	}

	revoked := c.runStoredNode("lost-1", 34014, "/orders/1")
	testkit.WaitFor(t, "the refusal of the revoked node", func() bool { return strings.Contains(revoked.out.String(), "revoked") })
	for _, token := range must(filepath.Glob(filepath.Join(dir, "tokens/*join.token"))) { // nodes must not need them
		if err := os.Remove(token); err != nil {
			t.Fatal(err)
		}
	}
	for i, name := range members[:3] {
		c.runStoredNode(name, 34011+i, "/orders/1")
	}
	testkit.WaitFor(t, "the nodes are back, and edge-1 is still drained", func() error {
		nodes, err := c.client.Nodes(t.Context())
		for _, n := range nodes {
			drained := slices.ContainsFunc(n.Conditions, func(c api.Condition) bool { return c.Kind == api.CondDraining })
			if n.Managed && (!slices.Contains(members, n.Name) || n.State != api.Alive || n.Commit == "" || drained != (n.Name == "edge-1")) {
				return fmt.Errorf("got %+v", n)
			}
		}
		return err
	})
	c.awaitRecorded(a, "state", "spooled")
	c.must("config", "push", "--rollout=all", "--yes", filepath.Join(dir, "revisions/default-1.json"))
	c.must("rollback")
	c.must("endpoint", "set", "GET", "/orders/{id}", "--group=edge", "--timeout=9s")
	c.must("audit", "verify")
}

// TestReleasedSpools starts a node of each release from 0.5 on. It must return as who it was, and deliver
// the counts that it had spooled.
func TestReleasedSpools(t *testing.T) {
	testkit.Parallel(t)
	for _, a := range released.Archives(t, "delivered") {
		t.Run(a.String(), func(t *testing.T) {
			testkit.Parallel(t)
			inOwnNetwork(t, func() { testReleasedSpool(t, a) })
		})
	}
}

func testReleasedSpool(t *testing.T, a released.Archive) {
	dir := a.Unpack(t)
	c := storedManager(t, dir, "manager", 34000)
	c.runManager()
	if err := os.Remove(filepath.Join(dir, "tokens/join.token")); err != nil { // the node must not need it
		t.Fatal(err)
	}
	c.runStoredNode("shop-1", 34011, "/__health")
	c.awaitRecorded(a, "delivered")
	testkit.WaitFor(t, "the node reports this version", func() error {
		nodes, err := c.client.Nodes(t.Context())
		for _, n := range nodes {
			if n.Managed && (n.State != api.Alive || n.Version != binnacle.Version) {
				return fmt.Errorf("got %+v", n)
			}
		}
		return err
	})
}

// checkStoredCredentials starts the nodes of the group guard, and wants their own copies of the
// credential list to hold while no manager runs.
func (c *cluster) checkStoredCredentials() {
	for i, name := range []string{"guard-1", "guard-2"} {
		n := &node{name: name, addr: fmt.Sprint("127.0.0.1:", 34015+i), conf: filepath.Join(c.dir, name, "krakend.json")}
		c.runNode(n)
		// The backend is not there, so a valid key gets 500.
		for key, want := range map[string]int{c.token("key-globex.token"): 500, c.token("key-initech.token"): 401, "acme-0123456789": 500, "umbrella-0123456789": 401} {
			var resp *http.Response
			testkit.WaitFor(c.t, name+" responds", func() (err error) {
				req := must(http.NewRequest(http.MethodGet, "http://"+n.addr+"/partners", nil))
				req.Header.Set("Authorization", "Bearer "+key)
				resp, err = defaultClient.Do(req)
				return err
			})
			resp.Body.Close()
			if resp.StatusCode != want {
				c.t.Errorf("%s, with the key %.8s: got %s; want %d", name, key, resp.Status, want)
			}
		}
	}
}

// TestReleasedGroup resumes a stopped group, in which c has missed a change and a trace.
func TestReleasedGroup(t *testing.T) {
	testkit.Parallel(t)
	inOwnNetwork(t, func() {
		for _, a := range released.Archives(t, "audit a") {
			t.Run(a.String(), func(t *testing.T) { testReleasedGroup(t, a) })
		}
	})
}

func testReleasedGroup(t *testing.T, a released.Archive) {
	dir, g := a.Unpack(t), &managerGroup{t, map[string]*cluster{}}
	for i, name := range []string{"a", "b", "c"} {
		c := storedManager(t, dir, name, 34030+10*i, "--name", name)
		c.manager = c.start(nil, name, "binnacle-manager", append(c.args, "--advertise-addr", c.nodeAPI)...)
		c.client = must(api.NewClient(c.base, c.token("admin.token"), c.caller()))
		g.by[name] = c
	}
	g.await("any one may fail", g.except()...)
	for name, c := range g.by {
		c.awaitRecorded(a, "state", "metrics", "traces", "audit "+name)
	}

	g.by["a"].manager.stop(t) // the only manager that the node's file names
	g.await("one more failure", "b", "c")
	c := g.by["c"]
	n := c.runStoredNode("gw", 34011, "/second")
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw": api.Alive})
	c.must("rollback")
	testkit.WaitFor(t, "the node serves its first revision", func() error { return once(defaultClient, "http://"+n.addr+"/first") })
	n.stop(t)

	g.by["b"].manager.stop(t) // now c cannot pass a query on
	c.awaitRecorded(a, "traces")
}
