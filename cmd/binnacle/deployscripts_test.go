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
echo "$tool $*" >>"$REPOSITORY/calls"
case "$tool $1" in
  "kubectl -n") exec sleep 60 2>&- ;;
  "helm history") echo '[{"revision": 3, "status": "deployed"}]' ;;
  "helm get") jq -n --rawfile config running.json '{$config}' ;;
  "helm upgrade") cat "${6#config=}" >deployed ;;
  "git rev-parse") if [ "$2" = HEAD ]; then echo running; else echo .; fi ;;
  "git archive") tar -cf "$5" -C "$6" --transform "s,^,$3," krakend.json partials ;;
  "krakend check") [ "$2 $3" = "-t -c" ] && [ -f "$4" ] && exit "$KRAKEND_CODE" ;;
esac
`

// TestDeployScripts runs the scripts of the manual with the real command. Each deploy removes GET /old, as the
// one before it did.
func TestDeployScripts(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("jq is not installed")
	}
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		removal := api.Deploy{
			ID: 1, Service: "shop", Started: time.Now(), Result: api.VerdictFail,
			Reason:   "GET /old has vanished; the deploy before this one has that harm too, so going back one step will not help: go back to version 1.0",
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
		// newPartial is the new version's guard.json. If it is not empty, both versions are templates.
		var newPartial string
		f := func(args string, krakendCode, wantCode, wantDeploys int) {
			t.Helper()
			dir := pipelineFolder(t, script.heading, newPartial)
			job := exec.CommandContext(t.Context(), "sh", "-c", "sh deploy.sh "+script.firstArgs+" "+args)
			job.Dir = dir
			job.Env = append(os.Environ(),
				actAsCommand+"=1",
				"PATH="+dir+string(os.PathListSeparator)+os.Getenv("PATH"),
				"BINNACLE_MANAGER="+manager.URL,
				"BINNACLE_CONTEXTS="+filepath.Join(dir, "contexts.yaml"),
				fmt.Sprint("KRAKEND_CODE=", krakendCode),
				"REPOSITORY="+dir,
			)
			if newPartial != "" {
				job.Env = append(job.Env, "FC_ENABLE=1", "FC_PARTIALS=partials")
			}
			out, _ := job.CombinedOutput()
			calls, _ := os.ReadFile(filepath.Join(dir, "calls"))
			deploys := len(regexp.MustCompile(script.deploys).FindAll(calls, -1))
			if code := job.ProcessState.ExitCode(); code != wantCode || deploys != wantDeploys {
				t.Errorf("%s, %q: got the exit code %d after %d deploys; want %d after %d\n%s%s", script.heading, args, code, deploys, wantCode, wantDeploys, out, calls)
			}
			warns := strings.HasSuffix(string(out), "The rollback has the harm too: go back to version 1.0.\n")
			if warns != (wantDeploys == 2) {
				t.Errorf("%s, %q: want a warning at the end only after a rollback, but got:\n%s", script.heading, args, out)
			}
			if deployed, _ := os.ReadFile(filepath.Join(dir, "deployed")); strings.Contains(string(deployed), "{{") {
				t.Errorf("%s, %q: the chart got a template", script.heading, args)
			}
		}
		f("--accept 'GET /old'", 0, 0, 1)
		f("", 0, exitRollout, 2)
		f("", 1, 1, 0)
		f("--markdown comment.md", 0, exitUsage, 0)
		f("--min-days 3", 0, exitUsage, 0)
		f("--version 1.1", 0, 1, 0) // The scripts end with 1 if the check fails.
		newPartial = guard
		f("--accept 'GET /old'", 0, 0, 1)
		newPartial = noGuard
		f("--accept 'GET /old'", 0, 1, 0)
	}
}

// pipelineFolder returns a folder with the script below a heading of the manual, its files and its programs.
func pipelineFolder(t *testing.T, heading, newPartial string) string {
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
		"deploy.sh":                   regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(section)[1],
		"krakend.json":                rendered(guard),
		"running.json":                rendered(guard),
		"running/krakend.json":        rendered(guard),
		"partials/guard.json":         newPartial,
		"running/partials/guard.json": guard,
		"ci.token":                    "token",
		"binnacle":                    fmt.Sprintf("#!/bin/sh\nexec '%s' -test.run=TestActAsCommand -- \"$@\"\n", self),
	}
	if newPartial != "" {
		files["krakend.json"] = guardedTemplate
		files["running/krakend.json"] = guardedTemplate
	}
	for _, tool := range []string{"helm", "kubectl", "docker", "git", "krakend"} {
		files[tool] = otherTools
	}
	return folderWith(t, files)
}
