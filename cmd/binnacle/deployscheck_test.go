package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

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
	f(`{"version": 3, "timeout": "`+secret+`"}`, exitUsage, "line 1")

	comment := filepath.Join(dir, "comment.md")
	f(good, exitRollout, "fail", "--markdown", comment)
	f(`{"version": 3, "port": {{ .port }}}`, exitUsage, "template", "--markdown", comment)
	if text, _ := os.ReadFile(comment); !bytes.Contains(text, []byte("not done")) {
		t.Errorf("after an error, the Markdown is %q", text)
	}
}
