package main

import (
	"strings"
	"testing"
)

func TestNouns(t *testing.T) {
	manager := wickedManager(t, false)
	for line, same := range map[string]string{
		"backend": "backends", "incident show --help": "incidents show --help", "configs group -o json": "config groups -o json",
		"endpoints --group edge": "endpoint list --group edge", "apikeys -o json": "apikey list -o json", "rollouts -o json": "rollout status -o json",
	} {
		code, got := commandLine(t, manager, line)
		if _, want := commandLine(t, manager, same); code != 0 || got != want {
			t.Errorf("%s: got %d, %q; want %q", line, code, got, want)
		}
	}
	if code, got := commandLine(t, manager, "endpoints lsit"); code != exitUsage || !strings.Contains(got, "Did you mean") {
		t.Errorf("a mistyped subcommand: got %d, %q; want a suggestion", code, got)
	}
}
