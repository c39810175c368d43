package engine

import (
	"bufio"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestStreams has backends send a part only when the client has got the one
// before.
func TestStreams(t *testing.T) {
	got := make(chan struct{})
	left := make(chan struct{})
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var out io.Writer = w
		flush := w.(http.Flusher).Flush
		switch r.URL.Path {
		case "/events":
			w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		case "/sized":
			w.Header().Set("Content-Type", "text/event-stream")
			w.Header().Set("Content-Length", "24")
		case "/packed":
			if r.Header.Get("Accept-Encoding") != "gzip" {
				t.Error("the backend was not asked for gzip")
			}
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			defer z.Close()
			out, flush = z, func() { z.Flush(); w.(http.Flusher).Flush() }
		case "/endless":
			w.(http.Flusher).Flush()
			<-r.Context().Done()
			close(left)
			return
		}
		flush()
		for n := range 3 {
			<-got
			fmt.Fprintf(out, "data: %d\n", n)
			flush()
		}
	}))
	t.Cleanup(backend.Close)
	var endpoints []string
	for _, path := range []string{"/events", "/sized", "/packed", "/plain", "/endless"} {
		endpoints = append(endpoints, fmt.Sprintf(`{"endpoint": %q, "timeout": "1m", "output_encoding": "no-op", "backend": [{"host": [%q], "url_pattern": %q, "encoding": "no-op"}]}`, path, backend.URL, path))
	}
	_, url := serve(t, newEngine(t, conf(endpoints...)), ServerSettings{H2C: true})

	h2 := new(http.Protocols)
	h2.SetUnencryptedHTTP2(true)
	clients := map[string]*http.Client{
		"HTTP/1": {Transport: &http.Transport{}, Timeout: time.Minute},
		"HTTP/2": {Transport: &http.Transport{Protocols: h2}, Timeout: time.Minute},
	}
	for name, client := range clients {
		t.Cleanup(client.CloseIdleConnections)
		for _, path := range []string{"/events", "/sized", "/packed", "/plain"} {
			resp, err := client.Get(url + path) // returns with the header alone
			if err != nil {
				t.Fatalf("%s %s: %v", name, path, err)
			}
			lines := bufio.NewReader(resp.Body)
			for n := range 3 {
				got <- struct{}{}
				if line, err := lines.ReadString('\n'); err != nil || line != fmt.Sprintf("data: %d\n", n) {
					t.Fatalf("%s %s: line %d is %q, %v", name, path, n, line, err)
				}
			}
			if rest, err := io.ReadAll(lines); err != nil || len(rest) > 0 {
				t.Errorf("%s %s ends with %q, %v; want nothing more", name, path, rest, err)
			}
			resp.Body.Close()
		}
	}

	// The backend learns that the client has left.
	ctx, cancel := context.WithCancel(t.Context())
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, url+"/endless", nil)
	if _, err := clients["HTTP/1"].Do(req); err != nil {
		t.Fatal(err)
	}
	cancel()
	testkit.Receive(t, left)
}

// TestStreamsEndInTime holds a stream to the endpoint's time-out.
func TestStreamsEndInTime(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "first")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(backend.Close)
	withShortTimeout(t, func(timeout string) error {
		_, url := serve(t, newEngine(t, conf(`{"endpoint": "/s", "timeout": "`+timeout+`", "output_encoding": "no-op", "backend": [{"host": ["`+backend.URL+`"], "url_pattern": "/", "encoding": "no-op"}]}`)), ServerSettings{})
		began := time.Now()
		resp, err := http.Get(url + "/s")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK || !strings.HasPrefix(string(body), "first") {
			return ifTimedOut(began, timeout, fmt.Errorf("got %d %q", resp.StatusCode, body))
		}
		if err == nil {
			t.Error("the stream looks complete; want it aborted")
		}
		return nil
	})
}
