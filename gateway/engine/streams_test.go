package engine

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// The backend declares a length, and sends a row only when the client has got the one before.
func TestStreamEncodingsPassEachMessage(t *testing.T) {
	const rows, row = 3, "{\"row\": %d}\n"
	next := make(chan struct{}, 1)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		w.Header().Set("Content-Length", fmt.Sprint(rows*len(fmt.Sprintf(row, 0))))
		for n := range rows {
			select {
			case <-next:
			case <-r.Context().Done():
			}
			fmt.Fprintf(w, row, n)
			w.(http.Flusher).Flush()
		}
	}))
	defer backend.Close()
	for _, c := range [][2]string{{"ndjson", "ndjson"}, {"sse", "SSE"}, {"eventstream", ""}, {"streaming", "no-op"}, {"streaming", "sse"}} {
		raw := conf(fmt.Sprintf(`{"endpoint": "/a", "output_encoding": %q, "backend": [{"host": [%q], "url_pattern": "/", "encoding": %q}]}`, c[0], backend.URL, c[1]))
		if faults, warnings := check(t.Context(), raw); len(faults)+len(warnings) > 0 {
			t.Fatalf("%q: got faults %v and warnings %v", c, faults, warnings)
		}
		_, base := serve(t, newEngine(t, raw), ServerSettings{})
		next <- struct{}{}
		resp, err := (&http.Client{Timeout: testkit.Timeout}).Get(base + "/a")
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewReader(resp.Body)
		for n := range rows {
			if line, err := lines.ReadString('\n'); line != fmt.Sprintf(row, n) {
				t.Fatalf("%q: row %d is %q, %v", c, n, line, err)
			}
			if n < rows-1 {
				next <- struct{}{}
			}
		}
		resp.Body.Close()
		if resp.Header.Get("Content-Type") != "application/x-ndjson" {
			t.Errorf("%q: got the header %v; want the backend's", c, resp.Header)
		}
	}
}
