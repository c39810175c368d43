//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// TestTry follows a request from a try to the example that stops a mistake. TestManagerGroup tries one in a group of managers.
func TestTry(t *testing.T) {
	testkit.Parallel(t)
	l := startPreviewLab(t)
	secret := textFile(t, "hush-of-the-node")
	l.addNodeWith("gw-1", object{"version": 3, "endpoints": []any{}}, func(block object) { block["allow"] = object{"files": []string{secret}} })
	l.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive})
	l.must("config", "push", "--rollout=all", l.file("", ""))
	expect := func(code int, want string, args ...string) string {
		t.Helper()
		stdout, stderr, got := l.cli(args...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Fatalf("binnacle %v: got exit code %d; want %d and %q:\n%s%s", args, got, code, want, stderr, stdout)
		}
		return stdout
	}
	token := "Authorization: Bearer ${file:" + secret + "}"

	expect(0, "input_headers (line 6)", "try", "GET", "/orders?q=hush-of-the-client", "-H", token)
	var r api.TryResult
	if err := json.Unmarshal([]byte(expect(0, "", "try", "POST", "/orders", "-d", "{}", "-o", "json")), &r); err != nil || r.Calls[0].Unsent == "" || l.written.Load() > 0 {
		t.Fatalf("a write: got %+v, %v; want it shown and not sent", r, err)
	}
	expect(0, "", "try", "POST", "/orders", "--send-writes")
	if l.written.Load() != 1 {
		t.Errorf("the backend got %d writes; want 1", l.written.Load())
	}
	expect(3, "allow", "try", "GET", "/orders", "-H", "X-Home: ${env:HOME}")
	expect(3, "line 3", "try", "--file", l.file(`"30s"`, `"soon"`), "GET", "/orders")

	file := l.file(`"endpoint": "/idle",`, `"endpoint": "/new", "input_headers": ["Authorization"],`)
	if out := expect(0, "> "+token, "try", "--file", file, "GET", "/new", "-H", token, "--save"); strings.Contains(out, "hush") {
		t.Errorf("the node's secret is shown:\n%s", out)
	}
	l.config = string(must(os.ReadFile(file)))
	mistake := l.file(`["Authorization"]`, `["Authorisation"]`)
	expect(6, "lacks the header Authorization", "config", "preview", "--duration=8s", mistake)
	expect(4, "lacks the header Authorization", "config", "push", "--yes", "--rollout=steps", mistake)
	if n := must(l.client.Nodes(t.Context()))[0]; n.Ledger.Attempted.Number != 1 {
		t.Errorf("the canary attempted revision %d; want it to keep 1", n.Ledger.Attempted.Number)
	}
	expect(0, "", "config", "push", "--yes", "--rollout=steps", "--steps=100%/0s", l.file("$${file:"+secret+"}", "${env:MISSING}"))

	expect(0, "/tries", "audit")
	if err := filepath.WalkDir(l.dir, func(path string, _ fs.DirEntry, _ error) error {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte("hush-of-the-client")) {
			t.Errorf("%s has a value of the tried request", path)
		}
		return nil // a temporary file may be gone
	}); err != nil {
		t.Fatal(err)
	}

	t.Run("the editor", func(t *testing.T) {
		if testing.Short() {
			t.Skip("needs a browser")
		}
		page := newTab(t, chromium.Start(t), l.cluster)
		page.open(l.base + "/config/default/edit")
		page.wait("the text is there", editorShows(".cm-content", "/orders"))
		page.overtype(`"deny": []`, `"target": "customer"`)
		page.click("try-open")
		page.typeInto("try-path", "/orders?page=2")
		page.click("try-send")
		page.wait("the result is shown", shows("try-result", "input_query_strings")+" && "+shows("try-result", "target keeps"))
		page.inspect("try")
		page.click("try-save")
		page.wait("the example is in the draft", editorShows(".cm-content", "/orders?page=2"))
		page.open(l.base + "/config/default/endpoint?method=POST&path=/orders")
		page.click("try-open")
		page.click("try-send")
		page.wait("the write is held back", shows("try-result", "/place was not sent"))
		page.inspect("try-endpoint")
		page.calm("the try")
	})
}

// The first configuration of a worker is read before anything is built, and so is that of a try.
func TestFirstConfigurationDecodesXML(t *testing.T) {
	testkit.Parallel(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<id>1</id>") }))
	t.Cleanup(backend.Close)
	n := startManager(t).addNode("gw-1", object{"version": 3, "endpoints": []any{
		object{"endpoint": "/a", "backend": []any{object{"host": []string{backend.URL}, "url_pattern": "/a", "encoding": "xml"}}},
	}})
	var resp *http.Response
	testkit.WaitFor(t, "a response", func() (err error) {
		if resp, err = http.Get("http://" + n.addr + "/a"); err == nil {
			resp.Body.Close()
		}
		return err
	})
	if resp.StatusCode != http.StatusOK {
		t.Errorf("got %s; want 200", resp.Status)
	}
}
