package main

import (
	"io"
	"strings"
	"testing"
)

func TestHelpIsArrangedByWhoNeedsIt(t *testing.T) {
	var help strings.Builder
	if code := run(t.Context(), []string{"--help"}, &help, io.Discard); code != 0 {
		t.Fatalf("--help: got the exit code %d", code)
	}
	if _, others, found := strings.Cut(help.String(), "Additional Commands:\n"); found {
		others, _, _ = strings.Cut(others, "\n\n")
		t.Errorf("these commands are in no group; add each to one in newRoot:\n%s", others)
	}

	const firstScreen = 30 // lines
	screen := strings.Join(strings.Split(help.String(), "\n")[:firstScreen], "\n")
	for _, command := range []string{"status", "incidents", "traffic", "requests", "deploys", "availability", "alert", "silence", "setup"} {
		if !strings.Contains(screen, "\n  "+command+" ") {
			t.Errorf("the first screen lacks %s:\n%s", command, screen)
		}
	}
	for _, cmd := range newRoot().Commands() {
		isOnScreen := strings.Contains(screen, "\n  "+cmd.Name()+" ") || strings.Contains(screen, cmd.CommandPath()+" ")
		if cmd.GroupID == "nodes" && isOnScreen {
			t.Errorf("the first screen has %s, which needs nodes:\n%s", cmd.Name(), screen)
		}
	}
}
