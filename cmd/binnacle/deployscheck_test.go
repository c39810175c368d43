package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

// guardedTemplate has one endpoint, whose blocks are in a partial.
const (
	guardedTemplate = `{"version": 3, "host": ["http://shop"], "endpoints": [{"endpoint": "/a",
		"extra_config": { {{ include "guard.json" }} }, "backend": [{"url_pattern": "/a"}]}]}`
	guard   = `"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test"}`
	noGuard = `"@comment": "later"`
)

func rendered(partial string) string {
	return strings.Replace(guardedTemplate, `{{ include "guard.json" }}`, partial, 1)
}

// folderWith returns a new folder with some files, which can be run.
func folderWith(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700))
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestCheckRendersEachFileFromItsOwnTree(t *testing.T) {
	dir := folderWith(t, map[string]string{
		"new/gateway/krakend.json":    guardedTemplate,
		"new/gateway/copy.json":       guardedTemplate,
		"new/partials/guard.json":     noGuard,
		"new/settings/unused.json":    "{}",
		"old/gateway/krakend.json":    guardedTemplate,
		"old/partials/guard.json":     guard,
		"bare/gateway/krakend.json":   guardedTemplate,
		"linked/gateway/krakend.json": guardedTemplate,
		"typo/gateway/krakend.json":   guardedTemplate,
		"typo/partials/guard.json":    guard + guard,
		"rendered.json":               rendered(guard),
	})
	if err := os.Symlink("../new/partials", filepath.Join(dir, "linked/partials")); err != nil {
		t.Fatal(err)
	}
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }))
	defer manager.Close()
	t.Chdir(filepath.Join(dir, "new"))
	t.Setenv("BINNACLE_CONTEXTS", filepath.Join(dir, "contexts.yaml"))
	t.Setenv("FC_ENABLE", "1")
	t.Setenv("FC_SETTINGS", "settings") // The old version lacks this folder.
	t.Setenv("FC_OUT", "out.json")

	f := func(old string, wantCode int, wantText string) {
		t.Helper()
		var out bytes.Buffer
		code := run(t.Context(), []string{"deploys", "check", "gateway/krakend.json", "--old", old, "--manager", manager.URL}, &out, &out)
		if code != wantCode || !strings.Contains(out.String(), wantText) {
			t.Errorf("--old %s: got %d and\n%s\nwant %d and %q", old, code, &out, wantCode, wantText)
		}
		if text, _ := os.ReadFile("out.json"); string(text) != rendered(noGuard) {
			t.Errorf("--old %s: FC_OUT has %s; want the new file", old, text)
		}
	}
	for _, partials := range []string{"partials", filepath.Join(dir, "new/partials")} {
		t.Setenv("FC_PARTIALS", partials)
		f("../old/gateway/krakend.json", exitRollout, "auth/validator protected")
		f("../rendered.json", exitRollout, "auth/validator protected")
		f("gateway/copy.json", exitUsage, "git worktree")
		f("../linked/gateway/krakend.json", exitUsage, "the same FC_PARTIALS")
		f("../bare/gateway/krakend.json", exitUsage, "there is no folder")
		f("../typo/gateway/krakend.json", exitUsage, "positions are those in the rendered text")
		f("../typo/gateway/krakend.json", exitUsage, "leave --old out")
	}
}

func TestCheckKeepsTheFileOnItsMachine(t *testing.T) {
	const secret = "s3cret"
	dir := t.TempDir()
	t.Setenv("BINNACLE_CONTEXTS", filepath.Join(dir, "contexts.yaml"))
	// The server stands in for a manager so that it can see every byte.
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sent, _ := httputil.DumpRequest(r, true); bytes.Contains(sent, []byte(secret)) || r.Method != http.MethodGet {
			t.Errorf("the manager got:\n%s", sent)
		}
		var answer any = api.SenderList{Items: []api.Sender{{Role: "gateway", Service: "shop"}}}
		if r.FormValue("group") != "" {
			answer = api.UseHistory{}
		} else if r.URL.Path == "/v1/deploys/history" {
			answer = api.UseHistory{Days: 3, Endpoints: []api.EndpointUse{{Endpoint: "GET /<b>|@all", Requests: 5}}}
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	defer manager.Close()

	f := func(text string, wantCode int, wantText string, flags ...string) {
		t.Helper()
		file := filepath.Join(dir, "krakend.json")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		code := run(t.Context(), append([]string{"deploys", "check", file, "--manager", manager.URL}, flags...), &out, &out)
		if code != wantCode || !strings.Contains(out.String(), wantText) || strings.Contains(out.String(), secret) {
			t.Errorf("%q: got %d and\n%s\nwant %d and %q, without the secret", flags, code, &out, wantCode, wantText)
		}
	}
	const good = `{"version": 3, "extra_config": {"plugin/http-server": {"key": "` + secret + `"}}}`
	f(good, exitRollout, `add --accept 'GET /<b>|@all'`)
	f(good, exitRollout, "lacks GET /\\<b\\>\\|`@all`, which had 5 requests", "--markdown", "-")
	f(good, exitInconclusive, "too little history", "--accept", "GET /<b>|@all")
	f(good, 0, "pass", "--accept", "endpoint_removed", "--min-days", "3")
	f(good, exitUsage, "want an endpoint", "--accept", "/orders")
	f(good, exitUsage, "no gateways and no traffic", "--group", "mistyped")
	f(good, exitRollout, "of the service shop, on 3 of the last 30 days. The file was read as KrakenD Community Edition")
	f(good, exitRollout, "read as binnacle-gateway", "--gateway", "binnacle")
	f(good, exitUsage, "--gateway must be", "--gateway", "nginx")
	f(good, exitUsage, "missing.json", "--old", "missing.json")
	f(good, exitUsage, "leave --old out", "--old", "missing.json")
	f(`{"version": 3, "timeout": "`+secret+`"}`, exitUsage, "line 1")

	comment := filepath.Join(dir, "comment.md")
	f(good, exitRollout, "fail", "--markdown", comment)
	f(`{"version": 3, "port": {{ .port }}}`, exitUsage, "template", "--markdown", comment)
	if text, _ := os.ReadFile(comment); !bytes.Contains(text, []byte("not done")) {
		t.Errorf("after an error, the Markdown is %q", text)
	}
}
