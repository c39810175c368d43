package profiles

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestServeAndFetch(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("long", 30)) // too long for a socket address
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	killed, err := control.Listen(dir, "pprof-worker-0.sock")
	if err != nil {
		t.Fatal(err)
	}
	killed.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { Serve(ctx, dir, Worker, slog.New(slog.NewTextHandler(t.Output(), nil))) })
	testkit.WaitFor(t, "the socket is open", func() error { return Fetch(ctx, dir, Worker, "", io.Discard) })

	f := func(process, target, want string) {
		t.Helper()
		var got strings.Builder
		if err := Fetch(ctx, dir, process, target, &got); err != nil {
			got.WriteString(err.Error())
		}
		if !strings.Contains(got.String(), want) {
			t.Errorf("%s of the %s: got %.200q; want %q", target, process, got.String(), want)
		}
	}
	f(Worker, "goroutine?debug=1", "TestServeAndFetch")
	f(Worker, "heap?gc=1", "\x1f\x8b")
	f(Worker, "profile?seconds=0", "from 1 to 600")
	f(Worker, "cmdline", `no profile "cmdline"`)
	f(Agent, "heap", "no agent serves profiles")

	cancel()
	wg.Wait()
	if left := sockets(dir, Worker); left != nil {
		t.Errorf("sockets are left: %v", left)
	}
	if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest("GET", "/debug/pprof/", nil)); pattern != "" {
		t.Errorf("http.DefaultServeMux serves %s", pattern)
	}
}
