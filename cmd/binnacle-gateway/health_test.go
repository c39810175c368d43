package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestHealth(t *testing.T) {
	for status, want := range map[int]int{http.StatusOK: 0, http.StatusServiceUnavailable: exitFailed} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Setenv("BINNACLE_HEALTH_URL", server.URL)
		if got := run(t.Context(), []string{"health"}, io.Discard, io.Discard); got != want {
			t.Errorf("health at status %d: got exit code %d; want %d", status, got, want)
		}
		server.Close()
	}
}

func TestHealthInAContainerNeverExitsWith2(t *testing.T) {
	t.Setenv("BINNACLE_HEALTH_URL", "::")
	if got := run(t.Context(), []string{"health"}, io.Discard, io.Discard); got != exitUsage {
		t.Errorf("health: got exit code %d; want %d", got, exitUsage)
	}
	if got := run(t.Context(), []string{"health", "--container"}, io.Discard, io.Discard); got != exitFailed {
		t.Errorf("health --container: got exit code %d; want %d", got, exitFailed)
	}
}
