package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestBackupSaysWhyItOutgrowsASecret(t *testing.T) {
	content := stateContent{}
	_ = content.add(state.KV{Key: "events/1", Value: []byte(`{"kind": "deploy.passed", "message": "` + strings.Repeat("x", 900) + `"}`)})
	_ = content.add(state.KV{Key: "events/2", Value: []byte(`{"kind": "node.joined"}`)})
	f := func(size, usageBytes int64, want string) {
		t.Helper()
		var stderr strings.Builder
		warnOfSize(&stderr, size, usageBytes, content)
		got := stderr.String()
		blamesUsage := strings.Contains(got, "--without-usage")
		if !strings.Contains(got, want) || (got == "") != (want == "") || blamesUsage != (want == "--without-usage") {
			t.Errorf("%d bytes with %d of usage: got %q; want %q", size, usageBytes, got, want)
		}
	}
	f(1<<20, 1000, "")
	f(1<<20+1, 1000, "--without-usage")
	f(2<<20+1000, 1000, "2048 KiB, and deploys are 96 %")
	f(2<<20, 0, "deploys")
}

func TestABackupHasTheTrafficOrSaysWhyNot(t *testing.T) {
	f := func(canCopy bool, wantCode int, want string, flags ...string) {
		t.Helper()
		serve := func(w http.ResponseWriter, r *http.Request) {
			hasTraffic := r.URL.Query().Get("include_traffic") == "true"
			if hasTraffic && !canCopy {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusInternalServerError)
				fmt.Fprint(w, `{"title": "Internal Server Error", "status": 500, "detail": "no room"}`)
				return
			}
			counts := t.TempDir()
			err := statetest.Memory(t).Snapshot(r.Context(), w)
			if hasTraffic {
				err = errors.Join(err, os.Mkdir(filepath.Join(counts, backupfile.TrafficFolder), 0o700), backupfile.WriteCounts(w, counts))
			}
			if err != nil {
				t.Error(err)
			}
		}
		dir := t.TempDir()
		got, code := runAt(t, responses{"GET /v1/backup": serve}, append([]string{"backup", filepath.Join(dir, "nightly")}, flags...)...)
		files, _ := os.ReadDir(dir)
		if code != wantCode || !strings.Contains(got, want) || (len(files) == 1) != (code == 0) {
			t.Errorf("%q: got exit code %d, the files %v, and %q; want %d and %q", flags, code, files, got, wantCode, want)
		}
	}
	f(true, 0, "with the history of traffic")
	f(true, 0, "lacks the cluster key")
	f(true, 0, "has no history of traffic", "--include-traffic=false")
	f(true, 0, "has no history of traffic", "--without-usage")
	f(true, 0, "with the history of traffic", "--without-usage", "--include-traffic")
	f(false, 0, "no past months: no room")
	f(false, 3, "no room", "--include-traffic")
}
