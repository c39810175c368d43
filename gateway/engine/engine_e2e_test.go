//go:build e2e

package engine

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestDrain(t *testing.T) {
	started, finish := make(chan struct{}), make(chan struct{})
	b := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			close(started)
			<-finish
		}
		io.WriteString(w, `{}`)
	}))
	t.Cleanup(b.Close)
	e := newEngine(t, conf(
		`{"endpoint": "/slow", "backend": [{"host": ["`+b.URL+`"], "url_pattern": "/slow"}]}`,
		`{"endpoint": "/fast", "backend": [{"host": ["`+b.URL+`"], "url_pattern": "/fast"}]}`))
	srv, base := serve(t, e, ServerSettings{})

	idle := &http.Client{Transport: &http.Transport{}}
	resp, err := idle.Get(base + "/fast")
	if err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, resp.Body)
	resp.Body.Close()

	slow := make(chan int, 1)
	go func() {
		resp, err := http.Get(base + "/slow")
		if err != nil {
			slow <- 0
			return
		}
		resp.Body.Close()
		slow <- resp.StatusCode
	}()
	testkit.Receive(t, started)
	drained := make(chan error, 1)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	began := time.Now()
	go func() { drained <- srv.Drain(ctx) }()
	testkit.WaitFor(t, "the drain to begin", e.draining.Load)

	// The idle connection is still served, and told to close.
	resp, err = idle.Get(base + "/fast")
	if err == nil {
		io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if !resp.Close {
			t.Error("the answer while draining does not say Connection: close")
		}
	} else if time.Since(began) < quietGrace { // after a longer stall it is rightly closed
		t.Errorf("a request on an idle connection while draining: %v", err)
	}
	select {
	case err := <-drained:
		t.Fatalf("drained (%v) with a request in flight", err)
	default:
	}
	close(finish)
	if got := testkit.Receive(t, slow); got != 200 {
		t.Errorf("the request in flight: %d; want 200", got)
	}
	if err := testkit.Receive(t, drained); err != nil {
		t.Errorf("Drain: %v", err)
	}
	if n := srv.Connections(); n != 0 {
		t.Errorf("connections after Drain: %d; want 0", n)
	}
}
