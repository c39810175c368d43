//go:build linux

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// usersChart follows usersDeployment in the template of a chart that takes the file as a value.
const usersChart = `          env:
            - {name: OTLP_TOKEN, valueFrom: {secretKeyRef: {name: binnacle-otlp, key: token}}}
            - {name: OTEL_EXPORTER_OTLP_HEADERS, value: Authorization=Bearer%20$(OTLP_TOKEN)}
            - {name: CHECKSUM, value: "{{ sha256sum .Values.config }}"}
  strategy: {type: Recreate}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: krakend}
data: {krakend.json: {{ quote .Values.config }} }
---
apiVersion: v1
kind: Service
metadata: {name: krakend}
spec: {selector: {app: krakend}, ports: [{port: 80, targetPort: 8080}]}
`

// A team deploys its stock gateway with the script of the manual.
type team struct {
	manager, shop *release
	dir, token    string
}

// pipeline runs the manual's script for Helm. Its scenes share a release, and each can also run alone.
func pipeline(t *testing.T) {
	tm := newTeam(t)
	defer func() {
		if t.Failed() {
			tm.shop.describe(t)
			t.Log(tm.manager.binnacle(t, "deploys"))
		}
	}()
	traffic := startTraffic(tm.host(), "/orders")
	defer traffic.end()

	// The gateway cannot start with this, which no check of the file can know.
	const missingKeys = `"tls": {"keys": [{"public_key": "/missing.crt", "private_key": "/missing.key"}]},`
	t.Run("Harmless", func(t *testing.T) {
		tm.deploy(t, tm.file("harmless", "/ok", ""), 0, "pass: no harm found")
	})
	t.Run("BrokenEndpoint", func(t *testing.T) {
		tm.deploy(t, tm.file("broken", "/gone", ""), 4, "GET /orders is failing")
	})
	t.Run("RefusedFile", func(t *testing.T) {
		tm.deploy(t, tm.file("refused", "/ok", missingKeys), 4, "UPGRADE FAILED")
	})
	t.Run("HarmAfterFailure", func(t *testing.T) {
		// Somebody has upgraded by hand, so the latest revision is a failed one that nothing has rolled back.
		good := tm.running(t)
		if _, err := tm.helm(t, "upgrade", tm.file("refused-by-hand", "/ok", missingKeys), "--timeout=20s"); err == nil {
			t.Fatal("Helm has deployed a gateway that cannot start")
		}
		tm.runScript(t, tm.file("broken-again", "/gone", ""), 4, "GET /orders is failing")
		tm.expectToRun(t, good)
	})
}

func newTeam(t *testing.T) *team {
	tm := &team{manager: newRelease(t, "monitor"), shop: newRelease(t, "shop"), dir: t.TempDir()}
	tm.manager.set = []string{"gateway.enabled=false"}
	tm.manager.helm(t, "install")
	createToken := func(flags ...string) string {
		command := append([]string{"exec", "binnacle-manager-0", "--", "binnacle", "token", "create"}, flags...)
		return strings.TrimSpace(tm.manager.kubectl(t, command...))
	}
	tm.token = createToken("--name", "ci", "--role", "viewer", "--expires-in", "90d")
	tm.shop.kubectl(t, "create", "secret", "generic", "binnacle-otlp", "--from-literal=token="+createToken("--name", "krakend", "--right", "otlp:write"))

	run(t, "mkdir", "-p", tm.dir+"/chart/templates")
	write(t, tm.dir+"/chart/Chart.yaml", "{apiVersion: v2, name: krakend, version: 1.0.0}")
	write(t, tm.dir+"/chart/templates/all.yaml", usersDeployment+usersChart)
	if _, err := tm.helm(t, "install", tm.file("first", "/ok", ""), "--timeout="+patience.String()); err != nil {
		t.Fatal(err)
	}

	manual := string(must(os.ReadFile("check-deploy.md")))
	script := regexp.MustCompile("(?s)## With Helm.*?```sh\n(.*?)```").FindStringSubmatch(manual)[1]
	write(t, tm.dir+"/deploy.sh", strings.Replace(script, "-n binnacle ", "-n "+tm.manager.namespace+" ", 1))
	return tm
}

func (tm *team) host() string { return "krakend." + tm.shop.namespace + ".svc.cluster.local" }

// file returns a configuration whose endpoint calls a path of the backend.
func (tm *team) file(version, path, more string) string {
	return fmt.Sprintf(`{"version": 3, "port": 8080, %s
		"extra_config": {"telemetry/opentelemetry": {"service_name": "shop", "service_version": %q, "metric_reporting_period": 10,
			"exporters": {"otlp": [{"name": "binnacle", "host": %q, "port": 4317}]}}},
		"endpoints": [{"endpoint": "/orders", "backend": [{"host": [%q], "url_pattern": %q}]}]}`,
		more, version, tm.manager.host("manager"), backendURL, path)
}

func (tm *team) helm(t *testing.T, command, file, timeout string) (string, error) {
	config := "--set-file=config=" + write(t, tm.dir+"/krakend.json", file)
	return try("helm", command, "krakend", tm.dir+"/chart", "--namespace", tm.shop.namespace, config, "--wait", timeout)
}

// running returns the file that the pods have, once they have reported enough to be compared with.
func (tm *team) running(t *testing.T) string {
	began := time.Now()
	eventually(t, func() error {
		var traffic struct {
			Total struct{ Requests, Errors int }
		}
		err := tm.manager.read("/v1/traffic?step=1m&since="+began.UTC().Format(time.RFC3339), &traffic)
		if served := traffic.Total.Requests - traffic.Total.Errors; err == nil && served < 1000 {
			return fmt.Errorf("the manager has counted only %d served requests", served)
		}
		return err
	})
	return tm.mounted(t)
}

func (tm *team) mounted(t *testing.T) string {
	var configMap struct{ Data map[string]string }
	if err := json.Unmarshal([]byte(tm.shop.kubectl(t, "get", "configmap/krakend", "--output=json")), &configMap); err != nil {
		t.Fatal(err)
	}
	return configMap.Data["krakend.json"]
}

// deploy runs the script, and expects the new file to run if that passes, and else the one before.
func (tm *team) deploy(t *testing.T, file string, wantCode int, wantText string) {
	want := tm.running(t)
	tm.runScript(t, file, wantCode, wantText)
	if wantCode == 0 {
		want = file
	}
	tm.expectToRun(t, want)
}

func (tm *team) runScript(t *testing.T, file string, wantCode int, wantText string) {
	write(t, tm.dir+"/krakend.json", file)
	script := exec.CommandContext(t.Context(), "sh", "deploy.sh")
	script.Dir = tm.dir
	script.Env = append(os.Environ(), "HELM_NAMESPACE="+tm.shop.namespace, "BINNACLE_TOKEN="+tm.token)
	began := time.Now()
	out, err := script.CombinedOutput()
	if _, hasRun := errors.AsType[*exec.ExitError](err); err != nil && !hasRun {
		t.Fatal(err)
	}
	code := script.ProcessState.ExitCode()
	t.Logf("the script exited with %d after %v:\n%s", code, time.Since(began).Round(time.Second), out)
	if code != wantCode || !strings.Contains(string(out), wantText) {
		t.Errorf("got the exit code %d; want %d and the text %q", code, wantCode, wantText)
	}
}

func (tm *team) expectToRun(t *testing.T, file string) {
	if got := tm.mounted(t); got != file {
		t.Fatalf("the release has the file\n%s\nwant\n%s", got, file)
	}
	eventually(t, func() error { return request("http://" + tm.host() + "/orders") })
}
