package manager

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestMoveTrafficStore(t *testing.T) {
	for _, c := range []struct {
		retention time.Duration
		// A store is named by the folder in which version 0.4 has left it.
		stores              []string
		wantUsed, wantAside string
	}{
		{0, nil, "", ""},
		{0, []string{"activity"}, "activity", ""},
		{time.Hour, []string{"activity"}, "activity", ""},
		{0, []string{"metrics"}, "metrics", ""},
		{0, []string{"activity", "metrics"}, "activity", "metrics"},
		{time.Hour, []string{"activity", "metrics"}, "metrics", "activity"},
	} {
		o := Options{DataDir: t.TempDir(), MetricsRetention: c.retention}
		for _, name := range c.stores {
			if err := os.MkdirAll(filepath.Join(o.DataDir, name, tally.StoreFolder, name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 { // The next start changes nothing.
			if err := o.moveTrafficStore(testkit.Log(t)); err != nil {
				t.Fatal(err)
			}
		}
		storeIn := func(pattern string) (name string) {
			found, _ := filepath.Glob(filepath.Join(o.DataDir, pattern, "*")) // The patterns are valid.
			for _, path := range found {
				name += filepath.Base(path)
			}
			return name
		}
		used, aside := storeIn("metrics/traffic"), storeIn("unused-traffic-*")
		if used != c.wantUsed || aside != c.wantAside || storeIn("activity/traffic") != "" {
			t.Errorf("retention %v with %v: got %q in use and %q aside; want %q and %q", c.retention, c.stores, used, aside, c.wantUsed, c.wantAside)
		}
	}
}
