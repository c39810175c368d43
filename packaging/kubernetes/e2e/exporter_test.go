//go:build linux

package e2e

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// usersDeployment is a KrakenD that its owner deploys. The variables of the notes follow it.
const usersDeployment = `apiVersion: apps/v1
kind: Deployment
metadata: {name: krakend}
spec:
  selector: {matchLabels: {app: krakend}}
  template:
    metadata: {labels: {app: krakend, app.kubernetes.io/component: krakend}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: config, configMap: {name: krakend}}]
      containers:
        - name: krakend
          image: localhost/stockgateway:test
          args: [run, -c, /etc/krakend/krakend.json]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
          volumeMounts: [{name: config, mountPath: /etc/krakend}]
`

// onlyExports installs the chart without gateways, and follows its notes for a stock gateway in
// another namespace. With ownSecret, the credentials exist and lack the key otlp.
func onlyExports(t *testing.T, ownSecret bool) {
	const requests = 25

	r := newRelease(t, "monitor")
	shop := newRelease(t, "shop")
	defer func() {
		if t.Failed() {
			r.describe(t)
			shop.describe(t)
		}
	}()
	if ownSecret {
		r.kubectl(t, "create", "secret", "generic", "binnacle-credentials", "--from-literal=admin="+rand.Text()+rand.Text())
	}
	began := time.Now()
	r.set = []string{"gateway.enabled=false"}
	r.helm(t, "install")
	notes := run(t, "helm", "get", "notes", "binnacle", "--namespace", r.namespace)
	t.Log(notes)
	blocks := regexp.MustCompile(`(?m)(^  .*\n?)+`).FindAllString(notes, -1)
	if len(blocks) != 6 {
		t.Fatalf("the notes have %d blocks; want the token, two of variables, the pause, the exporter and the login", len(blocks))
	}

	run(t, "sh", "-ec", strings.Replace(blocks[0], "-n default", "-n "+shop.namespace, 1))
	config := fmt.Sprintf(`{"version": 3, "port": 8080, "extra_config": {%s},
		"endpoints": [{"endpoint": "/orders", "backend": [{"host": [%q], "url_pattern": "/ok"}]}]}`, blocks[4], backendURL)
	shop.kubectl(t, "create", "configmap", "krakend", "--from-literal=krakend.json="+config)
	variables := strings.ReplaceAll("\n"+strings.Join(blocks[1:4], ""), "\n", "\n        ")
	shop.kubectl(t, "create", "-f", write(t, "krakend.yaml", usersDeployment+variables))
	shop.kubectl(t, "rollout", "status", "deployment/krakend", "--timeout="+patience.String())
	gateway := shop.pods(t, "krakend")[0].Status.PodIP
	for range requests {
		if err := request("http://" + gateway + ":8080/orders"); err != nil {
			t.Fatal(err)
		}
	}

	browser := logIn(t, blocks[5])
	eventually(t, func() error {
		var traffic struct{ Total struct{ Requests float64 } }
		err := decode(browser, must(http.NewRequest(http.MethodGet, "http://localhost:9897/v1/traffic?step=1m", nil)), &traffic)
		if err == nil && traffic.Total.Requests != requests {
			return fmt.Errorf("the page has %v requests; want %d", traffic.Total.Requests, requests)
		}
		return err
	})
	t.Logf("the first count took %v", time.Since(began).Round(time.Second))
}

// logIn runs the commands that forward the port and print a link. It returns a client that has opened the link.
func logIn(t *testing.T, commands string) *http.Client {
	forwarding, login, _ := strings.Cut(commands, "&\n")
	forward := exec.CommandContext(t.Context(), "sh", "-c", "exec "+forwarding)
	if err := forward.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = forward.Wait() }) // The context has killed it.
	eventually(t, func() error { return request("http://localhost:9897/readyz") })
	browser := &http.Client{Jar: must(cookiejar.New(nil))}
	must(browser.Get(strings.TrimSpace(run(t, "sh", "-ec", login)))).Body.Close()
	return browser
}
