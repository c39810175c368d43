package heartbeat

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
)

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// watchdogs applies the rules of three watchdogs, and counts the heartbeats that they record.
func watchdogs(recorded *atomic.Int64) http.Handler {
	webPage := func(w http.ResponseWriter, status int) {
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(status)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/healthchecks/{id}", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("id") != "s3cret" {
			_, _ = io.WriteString(w, "OK (not found)")
			return
		}
		recorded.Add(1)
		_, _ = io.WriteString(w, "OK")
	})
	mux.HandleFunc("/kuma/{version}/", func(w http.ResponseWriter, r *http.Request) {
		isPush := strings.Contains(r.URL.Path, "/api/push/")
		switch {
		case r.Method != http.MethodGet && (r.PathValue("version") == "1" || !isPush):
			webPage(w, http.StatusNotFound)
		case !isPush:
			webPage(w, http.StatusOK)
		default:
			ok := strings.HasSuffix(r.URL.Path, "/s3cret") && r.URL.Query().Get("status") == "up"
			if ok {
				recorded.Add(1)
			}
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"ok":%v}`, ok)
		}
	})
	mux.HandleFunc("POST /api/v1/endpoints/ops_binnacle/external", func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Query().Get("success") != "true":
			http.Error(w, "the parameter success is missing", http.StatusBadRequest)
		case r.Header.Get("Authorization") != "Bearer s3cret":
			http.Error(w, "unknown "+r.Header.Get("Authorization"), http.StatusUnauthorized)
		default:
			recorded.Add(1)
		}
	})
	mux.Handle("/moved/", http.RedirectHandler("/healthchecks/s3cret", http.StatusTemporaryRedirect))
	return mux
}

func TestWatchdogs(t *testing.T) {
	var recorded atomic.Int64
	server := httptest.NewServer(watchdogs(&recorded))
	defer server.Close()
	f := func(path, token, wantErr string) {
		t.Helper()
		s := Settings{URLFile: file(t, "\ufeff"+server.URL+path+"\r\n")}
		if token != "" {
			s.TokenFile = file(t, token+"\n")
		}
		h := &Heart{opts: Options{Settings: s}, client: secreturl.NewClient(nil, callTimeout)}
		w, err := h.watchdog()
		if err == nil {
			err = h.call(t.Context(), w)
		}
		beats := recorded.Swap(0)
		if wantErr == "" && (err != nil || beats != 1) {
			t.Errorf("%s: got %d heartbeats and %v; want one", path, beats, err)
		}
		if text := fmt.Sprint(err); wantErr != "" && (beats != 0 || !strings.Contains(text, wantErr) || strings.Contains(text, "s3cret")) {
			t.Errorf("%s: got %d heartbeats and %v; want an error with %q and no secret", path, beats, err, wantErr)
		}
	}
	const gatus = "/api/v1/endpoints/ops_binnacle/external"
	f("/healthchecks/s3cret", "", "")
	f("/healthchecks/s3cret2", "", "not found")
	f("/kuma/1/api/push/s3cret?status=up&msg=OK&ping=", "", "")
	f("/kuma/2/api/push/s3cret?status=up&msg=OK&ping=", "", "")
	f("/kuma/2/api/push/s3cret2?status=up", "", "false")
	f("/kuma/2/push/s3cret", "", "404")
	f(gatus+"?success=true", "s3cret", "")
	f(gatus+"?success=true", "s3cret2", "401")
	f(gatus, "s3cret", "success is missing")
	f("/moved/s3cret", "", "final URL")
}

func TestBadSettings(t *testing.T) {
	const address = "http://watchdog.invalid/s3cret"
	for want, s := range map[string]Settings{
		"--alert-heartbeat-url:":        {URL: "watchdog.invalid/s3cret"},
		"not a URL":                     {URLFile: address},
		"one line":                      {URLFile: file(t, address+"\n"+address)},
		"cannot be combined":            {URL: address, URLFile: file(t, address)},
		"needs --alert-heartbeat-url":   {TokenFile: file(t, "s3cret")},
		"--alert-heartbeat-token-file:": {URL: address, TokenFile: file(t, "")},
	} {
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: got %v; want %q and no secret", s, err, want)
		}
	}
}
