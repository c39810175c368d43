package main

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
)

func TestBackupWarnsIfItOutgrowsASecret(t *testing.T) {
	f := func(size int64, folders map[string]int64, want bool) {
		t.Helper()
		var stderr strings.Builder
		warnOfSize(&stderr, size, folders)
		if strings.Contains(stderr.String(), "--without-usage") != want {
			t.Errorf("%d bytes with %v: got %q", size, folders, stderr.String())
		}
	}
	usage := map[string]int64{backupfile.UsageFolder: 1000}
	f(1<<20, usage, false)
	f(1<<20+1, usage, true)
	f(1<<20+1, nil, false)
}
