package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// A real manager cannot be made to hang in some routes only.
func TestBundleOfAManagerThatHangs(t *testing.T) {
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/cluster", "/metrics":
			<-r.Context().Done()
		case "/readyz":
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprint(w, "{}")
		}
	}))
	defer manager.Close()
	var stdout bytes.Buffer
	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	args := []string{"support-bundle", file, "--manager", manager.URL, "--cpu-profile", "0", "--timeout", "3s", "-o", "json"}
	var m bundleManifest
	if code := run(t.Context(), args, &stdout, t.Output()); code != 0 || json.Unmarshal(stdout.Bytes(), &m) != nil {
		t.Fatalf("exit code %d: %s", code, &stdout)
	}
	var missing []string
	for _, f := range m.Files {
		if f.Error != "" {
			missing = append(missing, filepath.Base(f.Name))
		}
	}
	if got, want := strings.Join(missing, " "), "ready.json cluster.json metrics.txt"; got != want {
		t.Errorf("got the gaps %q; want %q", got, want)
	}

	manager.Close()
	if code := run(t.Context(), args, io.Discard, t.Output()); code != exitAway {
		t.Errorf("without a manager: exit code %d; want %d", code, exitAway)
	}
}
