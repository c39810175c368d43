//go:build drill

package docker

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// usersProject is the Compose file before the recipe. Its gateway is made of KrakenD's libraries.
const usersProject = `
services:
  krakend:
    build: .
    ports: ["127.0.0.1:8080:8080"]
`

const usersDockerfile = `FROM scratch
COPY stockgateway krakend.json /
CMD ["/stockgateway", "run", "-c", "/krakend.json"]
`

// addToProject adds the keys of a block of the manual to compose.yaml, as a reader would.
func addToProject(t *testing.T, dir, block string) {
	var project, addition map[string]any
	for text, to := range map[string]*map[string]any{read(t, dir, "compose.yaml"): &project, block: &addition} {
		if err := yaml.Unmarshal([]byte(text), to); err != nil {
			t.Fatal(err)
		}
	}
	merge(project, addition)
	text, err := yaml.Marshal(project)
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir, "compose.yaml", string(text))
}

func merge(to, from map[string]any) {
	for key, value := range from {
		old, oldIsMap := to[key].(map[string]any)
		addition, isMap := value.(map[string]any)
		if oldIsMap && isMap {
			merge(old, addition)
		} else {
			to[key] = value
		}
	}
}

// logIn opens the link at the end of output, and returns a function that reads the API in that session.
func logIn(t *testing.T, output string) func(path string) (string, error) {
	t.Helper()
	jar, _ := cookiejar.New(nil) // It fails only for options.
	browser := &http.Client{Jar: jar}
	get := func(path string) (string, error) { return fetch(browser, "http://127.0.0.1:9897"+path) }
	if _, err := get("/v1/nodes"); err == nil {
		t.Error("the page needs no login")
	}
	if _, err := fetch(browser, output[strings.LastIndex(output, "\n")+1:]); err != nil {
		t.Fatal(err)
	}
	if me, err := get("/v1/me"); !strings.Contains(me, `"role":"admin"`) {
		t.Fatalf("after the login: got %q, %v; want an admin", me, err)
	}
	return get
}

// awaitRequests waits until the manager has counted a number of requests, which is given as a pattern.
func awaitRequests(t *testing.T, get func(string) (string, error), number string, before func()) {
	t.Helper()
	await(t, "^"+number+"$", func() (string, error) {
		before()
		var traffic struct{ Total struct{ Requests float64 } }
		text, err := get("/v1/traffic?step=1m")
		if err == nil {
			err = yaml.Unmarshal([]byte(text), &traffic)
		}
		return fmt.Sprint(traffic.Total.Requests), err
	})
}

func composeAndRestore(t *testing.T) {
	dir := scene(t)
	sh(t, checkout, "cp bin/stockgateway "+dir)
	write(t, dir, "compose.yaml", usersProject)
	write(t, dir, "Dockerfile", usersDockerfile)
	write(t, dir, ".dockerignore", "backups.tar")

	began := time.Now()
	addToProject(t, dir, blocks(t, composePage, "yaml")[0])
	addToProject(t, dir, `services: {binnacle: {environment: {BINNACLE_ALERT_WEBHOOK: "${WEBHOOK:-}"}}}`)
	write(t, dir, "krakend.json", gatewayFile(t, `"extra_config": {`+blocks(t, composePage, "json")[0]+"}"))
	get := logIn(t, sh(t, dir, blocks(t, composePage, "sh")[1]))
	for range 25 {
		awaitOrder(t)
	}
	awaitRequests(t, get, "25", func() {})
	t.Logf("the recipe took %v up to the first count", time.Since(began).Round(time.Second))

	commands := blocks(t, backupPage, "sh")
	enable, nightly, remove, refill, restore := commands[0], commands[1], commands[2], commands[3], commands[4]
	addToProject(t, dir, blocks(t, backupPage, "yaml")[0])
	sh(t, dir, enable)
	awaitOutput(t, dir, "docker compose logs binnacle", "backup created.*path=/backups/")
	sh(t, dir, nightly)
	gateway := sh(t, dir, "docker compose ps -q krakend")

	for _, loss := range []struct{ what, script string }{
		{"its data", remove},
		{"both volumes", remove + "docker volume rm shop_binnacle-backups" + refill},
	} {
		began = time.Now()
		sh(t, dir, loss.script)
		get = logIn(t, sh(t, dir, restore))
		awaitRequests(t, get, `[1-9]\d*`, func() { awaitOrder(t) })
		t.Logf("after the loss of %s, the first count took %v", loss.what, time.Since(began).Round(time.Second))
		awaitOutput(t, dir, "docker compose exec -T binnacle binnacle audit", "create admin token")
	}
	if now := sh(t, dir, "docker compose ps -q krakend"); now != gateway {
		t.Error("the gateway was replaced")
	}
}

func joinedNode(t *testing.T) {
	dir := scene(t)
	sh(t, dir, "mkdir config")
	write(t, dir, "config/krakend.json", gatewayFile(t, `"extra_config": {`+blocks(t, containersPage, "json")[0]+"}"))
	commands := blocks(t, containersPage, "sh")
	sh(t, dir, commands[1]+commands[2])
	awaitOutput(t, dir, "docker exec manager binnacle nodes", `gw-1 .*alive`)
	get := logIn(t, sh(t, dir, commands[3]))
	awaitRequests(t, get, `[1-9]\d*`, func() { awaitOrder(t) })
	awaitHealth(t, "gw-1", "healthy")

	// A node of the official variant starts its worker after it has left root.
	sh(t, dir, `docker exec manager binnacle token create > config/join.token
		docker run -d --name gw-2 --hostname gw-2 --network binnacle -v "$PWD/config:/etc/krakend:ro" `+image(t, official))
	awaitOutput(t, dir, "docker exec manager binnacle nodes", `gw-2 .*alive`)
	wantUser1000(t, "gw-2")
}

func restoreAsRoot(t *testing.T) {
	dir := scene(t)
	manager := " -v backups:/backups " + image(t, "binnacle-manager")
	sh(t, dir, "docker run -d --name first -e BINNACLE_BACKUP_DIR=/backups"+manager)
	awaitOutput(t, dir, "docker logs first 2>&1", "backup created")
	sh(t, dir, "docker rm -f first; docker run --rm --user 0 -v data:/data"+manager+" restore --from /backups")
	_, err := try(dir, "docker run --rm -v data:/data"+manager)
	if err == nil || !strings.Contains(err.Error(), "chown -R 65532 /data/manager`") {
		t.Fatalf("a start after a restore as root: got %v; want the remedy", err)
	}
	// The variant has BusyBox too, and needs no registry.
	remedy := strings.NewReplacer("VOLUME", "data", "busybox", image(t, official)).Replace(blocks(t, imagesPage, "sh")[1])
	sh(t, dir, remedy+"docker run -d --name second -v data:/data"+manager)
	awaitOutput(t, dir, "docker exec second binnacle login --token-file /data/manager/tokens/admin.token", "login")
}
