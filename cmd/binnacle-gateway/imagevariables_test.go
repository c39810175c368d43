package main

import (
	"io"
	"strings"
	"testing"
)

// The tests of packaging/docker show what valid values do, because that needs root and a process of its own.
func TestFaultyImageVariables(t *testing.T) {
	for _, c := range []struct{ name, value string }{
		{runAsVariable, "krakend"}, {runAsVariable, "1000"}, {runAsVariable, "-1:0"},
		{drainDelayVariable, "5"}, {drainDelayVariable, "-1s"},
	} {
		t.Run(c.name+"="+c.value, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			var stderr strings.Builder
			code := run(t.Context(), []string{"run"}, io.Discard, &stderr)
			if code != exitUsage || !strings.Contains(stderr.String(), c.name) {
				t.Errorf("got exit code %d and %q; want %d and the variable's name", code, &stderr, exitUsage)
			}
		})
	}
}

// FuzzParseUser checks that no text yields -1, which the system takes for "unchanged".
func FuzzParseUser(f *testing.F) {
	f.Add("1000:65533")
	f.Add("4294967295:0")
	f.Fuzz(func(t *testing.T, text string) {
		if user, group, ok := parseUser(text); ok && (int32(user) < 0 || int32(group) < 0) {
			t.Errorf("parseUser(%q): got %d:%d", text, user, group)
		}
	})
}
