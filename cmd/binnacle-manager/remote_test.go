package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTelemetryBlock(t *testing.T) {
	for text, want := range map[string]string{
		"telemetry:\r\n  metrics: {read: 'http://e', retention: 0}\r\n  traces:\r\n": "http://e 0s <nil>",
		"telemetry: {forward-otlp: 'http://w', metrics-read: 'http://e'}":            "http://e 360h0m0s <nil>",
		"telemetry: {metrics: {raed: x}}":                                            "telemetry.metrics.raed is not a setting",
		"telemetry: [a]":                                                             "telemetry is not a setting",
		"metrics-read: a\ntelemetry: {metrics: {read: b}}":                           "the same setting",
	} {
		file := filepath.Join(t.TempDir(), "manager.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		f := newRun(io.Discard).Flags()
		_, err := fillFlags(f, file, func(string) (string, bool) { return "", false })
		if got := fmt.Sprint(f.Lookup("metrics-read").Value, f.Lookup("metrics-retention").Value, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s; want %s", text, got, want)
		}
	}
}
