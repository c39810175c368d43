package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// TestPackagedConfiguration reads the packages' file with all its examples turned on.
func TestPackagedConfiguration(t *testing.T) {
	text, err := os.ReadFile("../../packaging/linux/manager.yaml")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "manager.yaml")
	if err := os.WriteFile(file, regexp.MustCompile(`(?m)^#(\w)`).ReplaceAll(text, []byte("$1")), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := fillFlags(newRun(io.Discard).Flags(), file, func(string) (string, bool) { return "", false }); err != nil {
		t.Error(err)
	}
}
