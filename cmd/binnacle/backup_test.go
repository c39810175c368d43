package main

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/state"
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
