//go:build drill

package docker

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

const (
	checkout = "../.."
	// patience covers gRPC's longest pause before a gateway connects again.
	patience = 4 * time.Minute
	// slowAnswer fits into the ten seconds of docker stop, but not after a drain delay of five.
	slowAnswer = 6 * time.Second
)

func TestDocker(t *testing.T) {
	if left := sh(t, ".", "docker ps -aq; docker volume ls -q"); left != "" {
		t.Fatal("the daemon has containers or volumes, and this test removes all: use another daemon")
	}
	if os.Getenv("BUILT") == "" {
		sh(t, checkout, blocks(t, composePage, "sh")[0])
		sh(t, checkout, blocks(t, containersPage, "sh")[0])
		sh(t, checkout, blocks(t, imagesPage, "sh")[0])
	}
	slowCalls := serveOrders(t)
	t.Run("Compose", composeAndRestore)
	t.Run("JoinedNode", joinedNode)
	t.Run("Health", healthChecks)
	t.Run("Owner", restoreAsRoot)
	t.Run("Dockerfiles", dockerfiles)
	t.Run("Drain", func(t *testing.T) { drain(t, slowCalls) })
}

const (
	composePage    = "docs/tasks/monitor-compose.md"
	backupPage     = "docs/tasks/backup-compose.md"
	containersPage = "docs/tasks/containers.md"
	imagesPage     = "docs/reference/images.md"
)

// blocks returns the fenced blocks of one language in a page, without the indentation of a list.
func blocks(t *testing.T, page, language string) (all []string) {
	fence := regexp.MustCompile("(?s)( *)```" + language + "(\n.*?)```")
	for _, m := range fence.FindAllStringSubmatch(read(t, checkout, page), -1) {
		all = append(all, strings.ReplaceAll(m[2], "\n"+m[1], "\n"))
	}
	return all
}

// image returns the name and tag that the manual gives an image.
func image(t *testing.T, name string) string {
	return regexp.MustCompile(name + `:[\d.]+\d`).FindString(read(t, checkout, imagesPage) + read(t, checkout, containersPage))
}

// scene returns an empty folder. At its end it removes all containers and volumes, and the manual's networks.
func scene(t *testing.T) (dir string) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(sh(t, ".", "docker ps -a; docker ps -aq | xargs -rn1 docker logs --tail 30 2>&1"))
		}
		sh(t, ".", `docker ps -aq | xargs -r docker rm -fv
			docker volume ls -q | xargs -r docker volume rm
			docker network ls -q -f 'name=^binnacle$' -f 'name=^shop_default$' | xargs -r docker network rm`)
	})
	dir = filepath.Join(t.TempDir(), "shop")
	sh(t, ".", "mkdir -m 755 "+dir)
	return dir
}

// try runs a script, and returns its standard output. An error has both outputs.
func try(dir, script string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("timeout", "2h", "sh", "-ec", script)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func sh(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := try(dir, script)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// await waits until get returns a text that matches pattern.
func await(t *testing.T, pattern string, get func() (string, error)) {
	t.Helper()
	began := time.Now()
	for {
		got, err := get()
		if err == nil && regexp.MustCompile(pattern).MatchString(got) {
			return
		}
		if time.Since(began) > patience {
			t.Fatalf("got %q, %v; want %s", got, err, pattern)
		}
		time.Sleep(time.Second / 2) // Real time: Docker is another process.
	}
}

func awaitOutput(t *testing.T, dir, script, pattern string) {
	t.Helper()
	await(t, pattern, func() (string, error) { return try(dir, script) })
}

// fetch returns the body of a response with status 200.
func fetch(client *http.Client, url string) (string, error) {
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", url, resp.Status, body)
	}
	return string(body), err
}

// order is the backend's answer.
const order = `{"order":1}`

// callGateway calls the gateway that is published on port 8080.
func callGateway(path string) (string, error) {
	return fetch(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://127.0.0.1:8080"+path)
}

func awaitOrder(t *testing.T) {
	t.Helper()
	await(t, order, func() (string, error) { return callGateway("/orders") })
}

// bridge returns the address at which containers reach this machine.
func bridge(t *testing.T) string {
	return sh(t, ".", "ip -4 -o address show docker0 | awk '{print $4}' | cut -d/ -f1")
}

// serveOrders starts the backend. The channel gets a value when a slow call begins.
func serveOrders(t *testing.T) <-chan struct{} {
	ln, err := net.Listen("tcp", bridge(t)+":8000")
	if err != nil {
		t.Fatal(err)
	}
	slowCalls := make(chan struct{}, 1)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			slowCalls <- struct{}{}
			time.Sleep(slowAnswer) // Real time: the delay is an input.
		}
		io.WriteString(w, order)
	})}
	go func() { _ = server.Serve(ln) }() // It ends with Close.
	t.Cleanup(func() { server.Close() })
	return slowCalls
}

// gatewayFile returns a user's krakend.json with more top-level keys.
func gatewayFile(t *testing.T, keys string) string {
	file := read(t, "testdata/context/krakend.json")
	return strings.NewReplacer(`"version": 3,`, `"version": 3, `+keys+",", "//orders:", "//"+bridge(t)+":").Replace(file)
}
