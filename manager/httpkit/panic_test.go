package httpkit

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAPanicIsLoggedAsAnError(t *testing.T) {
	for cause, want := range map[any]bool{"broken": true, http.ErrAbortHandler: false} {
		var log strings.Builder
		s := httptest.NewServer(Server(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(cause) }), slog.New(slog.NewTextHandler(&log, nil))).Handler)
		if resp, err := s.Client().Get(s.URL); err == nil {
			resp.Body.Close()
			t.Errorf("panic(%v): got %s; want no response", cause, resp.Status)
		}
		s.Close()
		if strings.Contains(log.String(), "level=ERROR") != want {
			t.Errorf("panic(%v): got the log %q; want an error: %v", cause, &log, want)
		}
	}
}
