package engine

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The text of a query file goes to a backend, so a revision must not be able to name
// just any file of the node. It still starts, as it did in earlier versions.
func TestQueryFileOfARevision(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"sent": %t}`, strings.Contains(string(body), "ships"))
	}))
	t.Cleanup(backend.Close)
	for _, c := range []struct {
		text          string // empty for no file
		allowed, sent bool
	}{
		{text: "{ ships }", sent: true},
		{text: "\ufeff# all\r\nquery All($n: Int) { ships }", sent: true},
		{text: "fragment F on Ship { id } { ships { ...F } }", sent: true},
		{text: `{"key": "ships"}`},
		{text: "# query {\nquery_password=ships"},
		{text: "ships", allowed: true, sent: true},
		{},
	} {
		file, leave := filepath.Join(t.TempDir(), "query"), &Leave{}
		if c.text != "" {
			if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if c.allowed {
			leave.Files = []string{file}
		}
		parsed, err := Parse(conf(fmt.Sprintf(`{"endpoint": "/a", "timeout": "1m", "backend": [{"host": [%q], "url_pattern": "/",
			"extra_config": {"backend/graphql": {"type": "query", "Query_Path": %q}}}]}`, backend.URL, file)))
		if err != nil {
			t.Fatal(err)
		}
		g, err := build(t.Context(), buildOptions{log: discard, shared: &sharedResources{lookups: new(lookups)}, ref: ref(1), leave: leave, file: parsed.file})
		if err != nil {
			t.Fatalf("%q: %v", c.text, err)
		}
		w := httptest.NewRecorder()
		g.router.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/a", nil))
		g.release()
		if want := fmt.Sprintf(`{"sent":%t}`, c.sent); strings.TrimSpace(w.Body.String()) != want {
			t.Errorf("%q: got %s; want %s", c.text, w.Body, want)
		}
	}
}
