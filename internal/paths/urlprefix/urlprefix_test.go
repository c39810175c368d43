package urlprefix

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]Prefix{"": "", "/": "", "ops": "/ops", "/ops/": "/ops", "/a/b-1.2": "/a/b-1.2"} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("Parse(%q): got %q, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"//ops", "/a//b", "/a/..", "/a b", `/a"`, "/a;b", "/a?b", "/a%2f", "https://example.com/ops", "/a\n"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("Parse(%q): got %q; want an error", text, got)
		}
	}
}

func TestComplete(t *testing.T) {
	for address, want := range map[string]string{
		"": "", "https://a.example": "https://a.example/ops", "https://a.example/": "https://a.example/ops", "https://a.example/ops/": "https://a.example/ops/",
	} {
		if got := Prefix("/ops").Complete(address); got != want {
			t.Errorf("Complete(%q): got %q; want %q", address, got, want)
		}
	}
}

func TestWrap(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "root ", Of(r)) })
	mux.HandleFunc("/nodes/{id}", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.PathValue("id")) })
	mux.Handle("/away", http.RedirectHandler("https://provider.example/", http.StatusSeeOther))
	mux.Handle("/here", http.RedirectHandler("/login?next=/../x", http.StatusSeeOther))
	for target, want := range map[string]string{
		"/ops": "root /ops", "/ops/": "root /ops", "/": "root /ops", "/ops/nodes/a%2Fb": "a/b", "/nodes/a": "a",
		"/opsx": "404 page not found\n", "/ops/away": "https://provider.example/", "/ops/here": "/ops/login?next=/../x", "/ops//nodes/a": "/ops/nodes/a",
	} {
		w := httptest.NewRecorder()
		Prefix("/ops").Wrap(mux).ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
		if w.Body.String() != want && w.Header().Get("Location") != want {
			t.Errorf("GET %s: got %q, %v; want %q", target, w.Body, w.Header(), want)
		}
	}
}

func FuzzJoinStaysBelowThePrefix(f *testing.F) {
	for _, text := range []string{"/nodes?a=b", "/ops", "/ops/../x", "/%2e%2E/x", "/.%2e%2fx", `/a\..\..\x`, "/.\t./x", "x", "/#/../x", "/%zz"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := Prefix("/ops").Join(text)
		read, _, _ := strings.Cut(strings.NewReplacer("\t", "", "\n", "", "\r", "").Replace(got), "?")
		read, err := url.PathUnescape(read)
		if read = path.Clean(strings.ReplaceAll(read, `\`, "/")); err != nil || !strings.HasPrefix(read+"/", "/ops/") {
			t.Errorf("Join(%q): got %q, which leads to %q, %v", text, got, read, err)
		}
		if prefix, err := Parse(text); err == nil && strings.ContainsAny(string(prefix), `"<>&;%?# `) {
			t.Errorf("Parse(%q): got %q, which needs escaping", text, prefix)
		}
	})
}
