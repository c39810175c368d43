package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const actAsCommand = "TEST_ACTS_AS_BINNACLE"

// TestActAsCommand is the program `binnacle` for the scripts of TestDeployScripts.
func TestActAsCommand(t *testing.T) {
	if os.Getenv(actAsCommand) != "" {
		os.Exit(run(t.Context(), flag.Args(), os.Stdout, os.Stderr))
	}
}

// otherTools stands in for the programs that deploy. It logs each call, and answers the scripts' questions.
const otherTools = `#!/bin/sh
tool=$(basename "$0")
echo "$tool $*" >>calls
case "$tool $1" in
  "kubectl -n") exec sleep 60 2>&- ;;
  "helm history") echo '[{"revision": 3, "status": "deployed"}]' ;;
  "helm get") echo '{"config": "{\"version\": 3}"}' ;;
  "git rev-parse") echo 0123abc ;;
  "git show") cat krakend.json ;;
  "krakend check") exit "$KRAKEND_CODE" ;;
esac
`

// TestDeployScripts runs the scripts of the manual with the real command. Each deploy removes GET /old.
func TestDeployScripts(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("jq is not installed")
	}
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		removal := api.Deploy{
			ID: 1, Service: "shop", Started: time.Now(), Result: api.VerdictFail,
			Harm:     []api.DeployFinding{{Endpoint: "GET /old", What: "vanished"}},
			FollowUp: &api.DeployFollowUp{Result: api.VerdictPass},
		}
		_ = json.NewEncoder(w).Encode(map[string]any{
			"/v1/senders":         api.SenderList{Items: []api.Sender{{Role: "gateway", Service: "shop"}}},
			"/v1/deploys/history": api.UseHistory{Days: 30},
			"/v1/deploys":         map[string]any{"items": []api.Deploy{removal}},
		}[r.URL.Path])
	}))
	defer manager.Close()

	for _, script := range []struct{ heading, firstArgs, deploys string }{
		{"With Helm", "", `helm (upgrade .*--reset-then-reuse-values|rollback krakend 3)`},
		{"With Docker Compose", "origin/main", "docker compose up"},
	} {
		f := func(args string, krakendCode, wantCode, wantDeploys int) {
			t.Helper()
			dir := pipelineFolder(t, script.heading)
			job := exec.CommandContext(t.Context(), "sh", "-c", "sh deploy.sh "+script.firstArgs+" "+args)
			job.Dir = dir
			job.Env = append(os.Environ(),
				actAsCommand+"=1",
				"PATH="+dir+string(os.PathListSeparator)+os.Getenv("PATH"),
				"BINNACLE_MANAGER="+manager.URL,
				"BINNACLE_CONTEXTS="+filepath.Join(dir, "contexts.yaml"),
				fmt.Sprint("KRAKEND_CODE=", krakendCode),
			)
			out, _ := job.CombinedOutput()
			calls, _ := os.ReadFile(filepath.Join(dir, "calls"))
			deploys := len(regexp.MustCompile(script.deploys).FindAll(calls, -1))
			if code := job.ProcessState.ExitCode(); code != wantCode || deploys != wantDeploys {
				t.Errorf("%s, %q: got the exit code %d after %d deploys; want %d after %d\n%s%s", script.heading, args, code, deploys, wantCode, wantDeploys, out, calls)
			}
		}
		f("--accept 'GET /old'", 0, 0, 1)
		f("", 0, exitRollout, 2)
		f("", 1, 1, 0)
		f("--markdown comment.md", 0, exitUsage, 0)
		f("--min-days 3", 0, exitUsage, 0)
		f("--version 1.1", 0, 1, 0) // The scripts end with 1 if the check fails.
	}
}

// pipelineFolder returns a folder with the script below a heading of the manual, its files and its programs.
func pipelineFolder(t *testing.T, heading string) string {
	manual, err := os.ReadFile("../../docs/tasks/check-deploy.md")
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "## "+heading)
	files := map[string]string{
		"deploy.sh":    regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(section)[1],
		"krakend.json": `{"version": 3}`,
		"ci.token":     "token",
		"binnacle":     fmt.Sprintf("#!/bin/sh\nexec '%s' -test.run=TestActAsCommand -- \"$@\"\n", self),
	}
	for _, tool := range []string{"helm", "kubectl", "docker", "git", "krakend"} {
		files[tool] = otherTools
	}
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
