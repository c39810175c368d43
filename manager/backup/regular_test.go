package backup

import (
	"log/slog"
	"os"
	"path/filepath"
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
