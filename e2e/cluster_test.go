package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/openapitest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var defaultClient = &http.Client{Timeout: testkit.Timeout}

// process is a started binary with its own process group.
type process struct {
	name string
	cmd  *exec.Cmd
	out  *testkit.Buffer
	done chan struct{}
}

// start runs a binary until the test ends; its output is saved when the test
// fails.
func start(t *testing.T, name, binary string, args ...string) *process {
	t.Helper()
	return startCommand(t, name, filepath.Join(bin, binary), args...)
}

// startCommand is start for any program.
func startCommand(t *testing.T, name, path string, args ...string) *process {
	t.Helper()
	p := &process{name: name, cmd: exec.Command(path, args...), out: &testkit.Buffer{}, done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", name, err)
	}
	go func() { _ = p.cmd.Wait(); close(p.done) }()
	logs := testkit.Output(t)
	t.Cleanup(func() {
		p.stop(t)
		if t.Failed() {
			fmt.Fprintf(logs, "==> output of %s\n%s\n", name, p.out)
		}
	})
	return p
}

// stop asks the process to end and kills its group when it does not.
func (p *process) stop(t *testing.T) {
	select {
	case <-p.done:
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		return
	default:
	}
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(testkit.Timeout):
		t.Errorf("%s did not stop within %v of SIGTERM", p.name, testkit.Timeout)
	}
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
}

// kill is kill -9 of the whole group: what a dead machine looks like.
func (p *process) kill(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL); err != nil {
		t.Fatalf("kill %s: %v", p.name, err)
	}
	testkit.Receive(t, p.done)
}

// cluster is a manager with its nodes, all real processes.
type cluster struct {
	t       *testing.T
	dir     string
	manager *process
	base    string // of the operator API
	nodeAPI string
	otlp    string // OTLP over HTTP
	grpc    string // OTLP over gRPC
	client  *api.Client
	args    []string
	nodes   []*node
	host    *netHost // where the manager runs; nil is here
	// drainDelay is that of nodes; empty is none, so that tests end soon.
	drainDelay string
	// programs is the folder that processes are started from; empty is bin.
	programs string
	// env has further variables, as KEY=value, for the processes that start next.
	env []string
}

// caller reaches the manager.
func (c *cluster) caller() *http.Client {
	if c.host != nil {
		return c.host.client
	}
	return http.DefaultClient
}

type node struct {
	*process
	name string
	addr string // where it serves traffic
	conf string // its own file
	host *netHost
}

// startManager starts a manager in a fresh directory. extra are further flags.
func startManager(t *testing.T, extra ...string) *cluster {
	t.Helper()
	c := prepareManager(t, extra...)
	c.runManager()
	return c
}

// prepareManager chooses directory and addresses for runManager.
func prepareManager(t *testing.T, extra ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir()}
	ports := testkit.FreePorts(t, 5)
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", ports[i]) }
	c.base, c.nodeAPI, c.grpc, c.otlp = "http://"+at(0), at(1), at(3), "http://"+at(4)
	c.args = append([]string{
		"run", "--data-dir", filepath.Join(c.dir, "manager"), "--tokens-dir", filepath.Join(c.dir, "tokens"),
		"--http-addr", at(0), "--node-addr", at(1), "--gossip-addr", at(2), "--otlp-grpc-addr", at(3), "--otlp-http-addr", at(4),
	}, extra...)
	return c
}

// start runs one of the cluster's programs on host.
func (c *cluster) start(host *netHost, name, binary string, args ...string) *process {
	if host == nil {
		program := filepath.Join(cmp.Or(c.programs, bin), binary)
		return startCommand(c.t, name, "env", slices.Concat(c.env, []string{program}, args)...)
	}
	return host.start(c.t, name, binary, args...)
}

func (c *cluster) runManager() {
	c.t.Helper()
	c.manager = c.start(c.host, "manager", "binnacle-manager", c.args...)
	testkit.WaitFor(c.t, "the manager is ready", func() error {
		resp, err := c.caller().Get(c.base + "/readyz")
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	})
	caller := c.caller()
	if cmp.Or(c.programs, bin) == bin { // released managers respond as they did then
		caller = openapitest.Client(c.t, caller)
	}
	var err error
	if c.client, err = api.NewClient(c.base, c.token("admin.token"), caller); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) token(file string) string {
	c.t.Helper()
	b, err := os.ReadFile(filepath.Join(c.dir, "tokens", file))
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.TrimSpace(string(b))
}

// cli runs the binnacle command against the cluster as admin.
func (c *cluster) cli(args ...string) (stdout, stderr string, code int) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), filepath.Join(bin, "binnacle"),
		append([]string{"--manager", c.base, "--token-file", filepath.Join(c.dir, "tokens", "admin.token")}, args...)...)
	var o, e bytes.Buffer
	cmd.Stdout, cmd.Stderr = &o, &e
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		c.t.Fatalf("binnacle %v: %v", args, err)
	}
	return o.String(), e.String(), cmd.ProcessState.ExitCode()
}

// addNode starts a node with the given gateway configuration.
func (c *cluster) addNode(name string, conf map[string]any) *node {
	c.t.Helper()
	return c.addNodeWith(name, conf, nil)
}

// addNodeWith is addNode with a change of the @cluster block; nil changes
// nothing.
func (c *cluster) addNodeWith(name string, conf map[string]any, change func(block map[string]any)) *node {
	c.t.Helper()
	ports := testkit.FreePorts(c.t, 2)
	n := &node{name: name, conf: filepath.Join(c.dir, name, "krakend.json")}
	own := clone(c.t, conf)
	if own["listen_ip"] == nil {
		own["listen_ip"], own["port"] = "127.0.0.1", ports[0]
	}
	n.addr = fmt.Sprintf("%v:%v", own["listen_ip"], own["port"])
	extra, _ := own["extra_config"].(map[string]any)
	if extra == nil {
		extra = map[string]any{}
		own["extra_config"] = extra
	}
	block, _ := extra["@cluster"].(map[string]any) // what a test says of its own, such as labels
	if block == nil {
		block = map[string]any{}
		extra["@cluster"] = block
	}
	maps.Copy(block, map[string]any{
		"manager": c.nodeAPI, "token_file": filepath.Join(c.dir, "tokens", "join.token"), "name": name,
		"state_dir": filepath.Join(c.dir, name, "state"), "gossip": fmt.Sprintf("127.0.0.1:%d", ports[1]),
	})
	if change != nil {
		change(block)
	}
	if err := os.MkdirAll(filepath.Dir(n.conf), 0o700); err != nil {
		c.t.Fatal(err)
	}
	writeJSON(c.t, n.conf, own)
	c.runNode(n)
	c.nodes = append(c.nodes, n)
	return n
}

func (c *cluster) runNode(n *node) {
	n.process = c.start(n.host, n.name, "binnacle-gateway", "run", "-c", n.conf, "--die-with-parent", "--drain-delay", cmp.Or(c.drainDelay, "0s"))
}

// waitStates waits until the node names have the states wanted. A node is alive from its
// enrollment, so waitStates also waits until the local ones among those listen.
func (c *cluster) waitStates(within time.Duration, want map[string]api.NodeState) []api.Node {
	c.t.Helper()
	var nodes []api.Node
	testkit.WaitFor(testkit.Within(c.t, within), fmt.Sprintf("node states %v", want), func() error {
		var err error
		if nodes, err = c.client.Nodes(c.t.Context()); err != nil {
			return err
		}
		got := map[string]api.NodeState{}
		for _, n := range nodes {
			got[n.Name] = n.State
		}
		started := map[string]*node{}
		for _, n := range c.nodes {
			started[n.name] = n
		}
		for name, state := range want {
			if got[name] != state {
				return fmt.Errorf("got %v", got)
			}
			if n := started[name]; state == api.Alive && n != nil && n.host == nil {
				conn, err := net.DialTimeout("tcp", n.addr, testkit.Timeout)
				if err != nil {
					return err
				}
				conn.Close()
			}
		}
		return nil
	})
	return nodes
}

// waitDiscovery waits until the load balancers' document names n nodes.
func waitDiscovery(t *testing.T, c *cluster, n int) {
	t.Helper()
	testkit.WaitFor(t, fmt.Sprintf("discovery names %d nodes", n), func() error {
		groups, err := c.client.Discovery(t.Context())
		if err != nil {
			return err
		}
		got := 0
		for _, g := range groups {
			got += len(g.Targets)
		}
		if got != n {
			return fmt.Errorf("it names %d", got)
		}
		return nil
	})
}

// expectNumber waits until a query gives one number from least to most.
func (c *cluster) expectNumber(query string, least, most float64) {
	c.t.Helper()
	testkit.WaitFor(c.t, query, func() error {
		var out struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		if err := c.get("/prometheus/api/v1/query?query="+url.QueryEscape(query), c.token("reader.token"), &out); err != nil {
			return err
		}
		if r := out.Data.Result; len(r) == 1 {
			if v, err := strconv.ParseFloat(fmt.Sprint(r[0].Value[1]), 64); err == nil && v >= least && v <= most {
				return nil
			}
		}
		return fmt.Errorf("got %v; want %v to %v", out.Data.Result, least, most)
	})
}

// expectText waits until the answer of the API has a text.
func (c *cluster) expectText(path, want string) {
	c.t.Helper()
	testkit.WaitFor(c.t, path+" has "+want, func() error {
		var out json.RawMessage
		if err := c.get(path, c.token("admin.token"), &out); err != nil || !strings.Contains(string(out), want) {
			return fmt.Errorf("got %.2000s, %v", out, err)
		}
		return nil
	})
}

// get fetches an address of the manager as the holder of a token.
func (c *cluster) get(path, token string, out any) error {
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.base+path, nil)
	if err != nil {
		return err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.caller().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s: %s", path, resp.Status, b)
	}
	return json.Unmarshal(b, out)
}

func clone(t *testing.T, m map[string]any) map[string]any {
	t.Helper()
	b, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	var out map[string]any
	if err := json.Unmarshal(b, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

func writeJSON(t *testing.T, path string, v any) {
	t.Helper()
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// waitApplied waits until each node runs what it should.
func (c *cluster) waitApplied() {
	c.t.Helper()
	testkit.WaitFor(c.t, "the nodes run their revision", func() error {
		nodes, err := c.client.Nodes(c.t.Context())
		for _, n := range nodes {
			if l := n.Ledger; l != nil && l.Desired != nil && (l.Applied == nil || l.Applied.Number != l.Desired.Number) {
				return fmt.Errorf("%s has not applied revision %d", n.Name, l.Desired.Number)
			}
		}
		return err
	})
}
