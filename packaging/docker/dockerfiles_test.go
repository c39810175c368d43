//go:build drill

package docker

import (
	"path/filepath"
	"strings"
	"testing"
)

const official = "binnacle-gateway-krakend-official"

// buildMoved builds a Dockerfile of testdata as the image moved, and changes only its base image.
func buildMoved(t *testing.T, dir, file string) error {
	write(t, dir, "Dockerfile", strings.ReplaceAll(read(t, file), "FROM krakend:2.13", "FROM "+image(t, official)))
	_, err := try(".", "docker build -t moved -f "+dir+"/Dockerfile testdata/context")
	return err
}

func runMoved(t *testing.T) {
	sh(t, ".", "docker run -d --name moved -p 127.0.0.1:8080:8080 --add-host orders:"+bridge(t)+" moved")
	awaitOrder(t)
}

// wantUser1000 checks the user of each process of the gateway in a container.
func wantUser1000(t *testing.T, container string) {
	t.Helper()
	users := sh(t, ".", "docker top "+container+` -o pid,uid,comm | awk '$3 ~ /krakend|binnacle|exe/ {print $2}' | sort -u`)
	if users != "1000" {
		t.Errorf("%s runs as the users %q; want 1000", container, users)
	}
}

func dockerfiles(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.Dockerfile") // The pattern is valid.
	if len(files) < 12 {
		t.Fatalf("found %d Dockerfiles; want twelve", len(files))
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".Dockerfile"), func(t *testing.T) {
			err := buildMoved(t, scene(t), file)
			if strings.Contains(read(t, file), "RUN apk") {
				if err == nil || !strings.Contains(err.Error(), "apk: not found") {
					t.Errorf("got %v; want the failure that the manual describes", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			runMoved(t)
			wantUser1000(t, "moved")
			if strings.Contains(read(t, file), "HEALTHCHECK") {
				awaitHealth(t, "moved", "healthy")
			}
		})
	}
}

// drain stops the official variant while a slow request is in flight.
func drain(t *testing.T, slowCalls <-chan struct{}) {
	if err := buildMoved(t, scene(t), "testdata/copy.Dockerfile"); err != nil {
		t.Fatal(err)
	}
	runMoved(t)
	answered := make(chan error, 1)
	go func() {
		_, err := callGateway("/slow")
		answered <- err
	}()
	select {
	case <-slowCalls:
	case err := <-answered:
		t.Fatalf("the slow request did not reach the backend: %v", err)
	}
	sh(t, ".", "docker stop moved")
	if err := <-answered; err != nil {
		t.Errorf("the request in flight: %v", err)
	}
	awaitOutput(t, ".", "docker inspect -f '{{.State.ExitCode}}' moved; docker logs moved 2>&1", `(?s)^0\n.*drain_delay=0s`)
}
