package main

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// firstScreen is the number of lines that a reader sees without scrolling.
const firstScreen = 30

func TestHelpByTopic(t *testing.T) {
	var help strings.Builder
	if err := run(t.Context(), []string{"run", "--help"}, &help, io.Discard); err != nil {
		t.Fatal(err)
	}
	newRun(io.Discard).Flags().VisitAll(func(f *pflag.Flag) {
		if n := strings.Count(help.String(), "\n      --"+f.Name+" "); n != 1 {
			t.Errorf("--%s is listed %d times", f.Name, n)
		}
	})
	for flag, title := range map[string]string{
		"data-dir":          "that most teams set",
		"metrics-retention": "for any gateway (traffic, metrics and queries)",
		"metrics-read":      "for the manager (remote storage)",
		"join-token-file":   "for nodes (membership and the license)",
		"log-level":         "for the manager (logs and the rest)",
	} {
		_, section, _ := strings.Cut(help.String(), "Flags "+title+":\n")
		if section, _, _ = strings.Cut(section, "\n\n"); !strings.Contains(section, "      --"+flag+" ") {
			t.Errorf("--%s is not under %q:\n%s", flag, title, section)
		}
	}
}

func TestHelpBeginsWithTheFlagsOfAStockTeam(t *testing.T) {
	var help strings.Builder
	if err := run(t.Context(), []string{"run", "--help"}, &help, io.Discard); err != nil {
		t.Fatal(err)
	}
	screen := strings.Join(strings.Split(help.String(), "\n")[:firstScreen], "\n")
	for _, flag := range firstFlags {
		if !strings.Contains(screen, "\n      --"+flag+" ") {
			t.Errorf("the first screen lacks --%s:\n%s", flag, screen)
		}
	}
}

func TestUnitsInTheEnvironment(t *testing.T) {
	flags := newRun(io.Discard).Flags()
	env := map[string]string{"BINNACLE_METRICS_RETENTION": "15d", "BINNACLE_METRICS_MAX_BYTES": "10GB", "BINNACLE_LOG_LEVEL": "INFO"}
	if _, err := fillFlags(flags, "", func(name string) (string, bool) { v, ok := env[name]; return v, ok }); err != nil {
		t.Fatal(err)
	}
	got := publicFlags(flags)
	if got["metrics-retention"] != "360h0m0s" || got["metrics-max-bytes"] != "10000000000" || got["log-level"] != "info" {
		t.Errorf("got %v", got)
	}
}
