//go:build e2e

package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestSupportBundle plants secrets wherever a cluster takes one, and looks for them in a bundle.
func TestSupportBundle(t *testing.T) {
	testkit.Parallel(t)
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer failing.Close()
	host, b := hostOf(failing.URL), startBackends(t)
	c := prepareManager(t,
		"--forward-otlp", "http://"+host, "--forward-otlp-header", "X-Tenant: planted-header",
		"--alert-webhook", "slack=http://"+host+"/services/planted-path?key=planted-query",
		"--alertmanager-url", "http://ann:planted-password@"+host)
	c.env = []string{"BINNACLE_FORWARD_OTLP_SIGNALS=metrics", "UNRELATED=planted-environment"}
	c.runManager()
	own := b.config()
	own["name"] = "planted-own-file"
	n := c.addNode("gw-1", own)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})

	ctx, next := t.Context(), b.configWith("/added")
	next["name"], next["timeout"] = "planted-revision", "1m"
	file := filepath.Join(c.dir, "revision.json")
	writeJSON(t, file, next)
	c.must("config", "push", "--rollout=all", "-m", "try token=planted-message", file)
	c.must("config", "git", "https://git.example/gateways?private_token=planted-git")
	must(c.client.RevokeJWTs(ctx, "default", api.NewRevocations{Claim: "jti", Values: []string{"planted-claim"}, ExpiresIn: 600}, 0))
	must(c.client.TestAlert(ctx))
	secrets := []string{
		"planted-", "PRIVATE KEY", c.token("admin.token"), c.token("reader.token"), c.token("join.token"), c.token("otlp.token"),
		must(c.client.CreateAPIKey(ctx, "default", api.NewAPIKey{Name: "shop"}, 0)).Secret,
		must(c.client.CreateToken(ctx, api.NewToken{Kind: "api", Name: "ci", Role: "operator"})).Secret,
		must(c.client.InviteManager(ctx, api.NewInvitation{})).Token,
		must(c.client.LoginCode(ctx)).Code,
	}

	files := readBundle(t, []byte(c.must("support-bundle", "-", "--cpu-profile", "1s", "--timeout", "1m")))
	for name, content := range files {
		for _, secret := range secrets {
			if i := strings.Index(content, secret); i >= 0 {
				t.Errorf("%s has a secret: %q", name, content[max(0, i-80):min(len(content), i+80)])
			}
		}
	}
	for name, want := range map[string]string{
		"manifest.json": `"version"`, "settings.json": `"forward-otlp-signals": "metrics"`, "nodes.json": "gw-1", "groups.json": "git.example",
		"events.json": "rollout.", "metrics.txt": "binnacle_nodes", "goroutines.txt": "operatorapi", "heap.pprof": "inuse_space", "cpu.pprof": "nanoseconds",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q: %.300s", name, want, files[name])
		}
	}
	if strings.Contains(files["manifest.json"], `"error"`) {
		t.Errorf("the bundle has gaps: %s", files["manifest.json"])
	}
}

// readBundle returns the files of a bundle by their base names, with profiles decompressed.
func readBundle(t *testing.T, bundle []byte) map[string]string {
	files := map[string]string{}
	for r := tar.NewReader(must(gzip.NewReader(bytes.NewReader(bundle)))); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		var content io.Reader = r
		if path.Ext(h.Name) == ".pprof" {
			content = must(gzip.NewReader(r))
		}
		files[path.Base(h.Name)] = string(must(io.ReadAll(content)))
	}
}

func TestNodeProfiles(t *testing.T) {
	testkit.Parallel(t)
	b, c := startBackends(t), startManager(t)
	n := c.addNode("gw-1", b.config())
	profile := func(args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), filepath.Join(bin, "binnacle-gateway"), append([]string{"profile", "-c", n.conf}, args...)...).CombinedOutput()
		return string(out), err
	}
	for process, want := range map[string]string{"agent": "gateway/agent.(*Agent).Run", "worker": "gateway/worker.Main"} {
		testkit.WaitFor(t, "the "+process+" lists its goroutines", func() error {
			if out, err := profile("goroutine", "-", "--text", "--process", process); err != nil || !strings.Contains(out, want) {
				return fmt.Errorf("%v: %.300s", err, out)
			}
			return nil
		})
	}

	file := filepath.Join(c.dir, "cpu.pprof")
	out, err := profile("cpu", file, "--duration", "1s", "-o", "json")
	if err != nil || !json.Valid([]byte(out)) {
		t.Fatalf("%v: %s", err, out)
	}
	if cpu := must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(file))))))); !bytes.Contains(cpu, []byte("nanoseconds")) {
		t.Errorf("got %.100q; want a CPU profile", cpu)
	}

	resp := must(defaultClient.Get("http://" + n.addr + "/debug/pprof/"))
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNotFound {
		t.Errorf("the port for traffic responds to /debug/pprof/ with %s; want 404", resp.Status)
	}
}
