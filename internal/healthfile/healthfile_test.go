package healthfile

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	file := filepath.Join(t.TempDir(), "health")
	t.Setenv(Variable, file)
	if _, err := Check(t.Context()); !errors.Is(err, ErrNotPublished) {
		t.Errorf("without the file: got %v; want ErrNotPublished", err)
	}

	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	mux := http.NewServeMux()
	mux.HandleFunc("/ready", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/moved", http.RedirectHandler("/ready", http.StatusFound))
	f := func(config *tls.Config, path, want string) {
		t.Helper()
		server := httptest.NewUnstartedServer(mux)
		server.Config.ErrorLog = slog.NewLogLogger(log.Handler(), slog.LevelInfo)
		server.TLS = config
		if config != nil {
			server.StartTLS()
		} else {
			server.Start()
		}
		everywhere := strings.Replace(server.Listener.Addr().String(), "127.0.0.1", "[::]", 1)
		Publish(Endpoint{Addr: everywhere, TLS: config != nil, Path: path}, log)
		status, err := Check(t.Context())
		if word, _, _ := strings.Cut(status, ";"); word != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v; want %q", path, status, err, want)
		}
		server.Close()
		if _, err := Check(t.Context()); err == nil {
			t.Errorf("%q: the check passes after the server has stopped", path)
		}
	}
	f(nil, "/ready", "ready")
	f(nil, "/missing", "")
	f(nil, "", "listening")
	f(&tls.Config{}, "/ready", "ready")
	f(&tls.Config{}, "/moved", "")
	f(&tls.Config{ClientAuth: tls.RequestClientCert}, "/missing", "")
	f(&tls.Config{ClientAuth: tls.RequireAnyClientCert}, "/ready", "listening")

	if err := os.WriteFile(file, []byte("something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Check(t.Context()); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("with another file: got %v; want an error that names it", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("https://[::1]:8443/__health\n")
	f.Add("tcp://127.0.0.1:8080")
	f.Fuzz(func(t *testing.T, text string) {
		if u, ok := parse(text); ok && !strings.Contains(u.Host, ":") {
			t.Errorf("parse(%q) accepts the host %q, which has no port", text, u.Host)
		}
	})
}
