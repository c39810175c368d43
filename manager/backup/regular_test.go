package backup

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
)

func TestBackupsOfAnotherClusterWarn(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "20260101T000000Z")
	if err := os.Mkdir(old, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(old, fileManifest), []byte(`{"cluster": "c-old"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for cluster, want := range map[binnacle.ClusterID]bool{"c-old": false, "c-new": true} {
		var log strings.Builder
		NewRegular(Options{Source: Source{Cluster: cluster, Dir: dir}, Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: metrics.NewSet()})
		if got := strings.Contains(log.String(), old); got != want {
			t.Errorf("cluster %s: got the log %q; want a warning that names the backup: %v", cluster, &log, want)
		}
	}
}

func TestPruneKeepsTheLastBackupOfALostCluster(t *testing.T) {
	dir := t.TempDir()
	for i, cluster := range []string{"c-lost", "c-lost", "c-new", "c-new", "c-new"} {
		folder := filepath.Join(dir, fmt.Sprintf("2026010%dT000000Z", i+1))
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		manifest := fmt.Appendf(nil, `{"cluster": %q, "taken": "2026-01-0%dT00:00:00Z"}`, cluster, i+1)
		if err := os.WriteFile(filepath.Join(folder, fileManifest), manifest, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := prune(dir, 1, nil); err != nil {
		t.Fatal(err)
	}
	left, err := fs.Glob(os.DirFS(dir), "*")
	if want := []string{"20260102T000000Z", "20260105T000000Z"}; err != nil || !slices.Equal(left, want) {
		t.Errorf("got the backups %v, %v; want %v", left, err, want)
	}
}
