package main

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/binnacle-project/binnacle/internal/healthfile"
)

func TestHealthExitCodes(t *testing.T) {
	t.Setenv("BINNACLE_TOKEN_FILE", filepath.Join(t.TempDir(), "lost.token"))
	t.Setenv(healthfile.Variable, filepath.Join(t.TempDir(), "health"))
	f := func(want, wantInContainer int) {
		t.Helper()
		if got := run(t.Context(), []string{"health"}, io.Discard, t.Output()); got != want {
			t.Errorf("health: got exit code %d; want %d", got, want)
		}
		if got := run(t.Context(), []string{"health", "--container"}, io.Discard, t.Output()); got != wantInContainer {
			t.Errorf("health --container: got exit code %d; want %d", got, wantInContainer)
		}
	}
	answer := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			io.WriteString(w, "{}")
		}
	}
	ready := httptest.NewServer(answer(http.StatusOK))
	defer ready.Close()
	t.Setenv("BINNACLE_MANAGER", ready.URL)
	f(0, 0)

	starting := httptest.NewServer(answer(http.StatusServiceUnavailable))
	t.Setenv("BINNACLE_MANAGER", starting.URL)
	f(exitRefused, exitFailed)
	starting.Close()
	f(exitAway, exitFailed)

	// Only the check of the container accepts a certificate that it cannot verify.
	encrypted := httptest.NewTLSServer(answer(http.StatusOK))
	defer encrypted.Close()
	healthfile.Publish(healthfile.Endpoint{Addr: encrypted.Listener.Addr().String(), TLS: true, Path: "/readyz"}, slog.Default())
	t.Setenv("BINNACLE_MANAGER", encrypted.URL)
	f(exitAway, 0)
}
