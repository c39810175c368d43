package engine

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// callLog is a backend that notes its calls as "path body". It responds with the status that
// a path names, as /503 does, or else with {"id": "PATH"}.
type callLog struct {
	url   string
	mu    sync.Mutex
	calls []string
}

func newCallLog(t *testing.T) *callLog {
	l := &callLog{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		l.mu.Lock()
		l.calls = append(l.calls, strings.TrimSpace(r.URL.Path+" "+string(body)+r.Header.Get("X-Mark")))
		l.mu.Unlock()
		status := http.StatusOK
		if _, err := fmt.Sscanf(r.URL.Path, "/%d", &status); r.URL.Path == "/hang" && err != nil {
			<-r.Context().Done()
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"id": %q}`, r.URL.Path[1:])
	}))
	t.Cleanup(s.Close)
	l.url = s.URL
	return l
}

func (l *callLog) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.calls)
}

// post sends "order" to an endpoint with a proxy block and backends of l, each a path with more keys.
func (l *callLog) post(t *testing.T, block string, backends ...string) *httptest.ResponseRecorder {
	t.Helper()
	var list []string
	for _, b := range backends {
		path, more, _ := strings.Cut(b, " ")
		list = append(list, fmt.Sprintf(`{"host": [%q], "url_pattern": %q %s}`, l.url, path, more))
	}
	raw := conf(fmt.Sprintf(`{"endpoint": "/a", "method": "POST", "extra_config": {"proxy": {%s}}, "backend": [%s]}`, block, strings.Join(list, ",")))
	if faults := Check(t.Context(), raw); len(faults) > 0 {
		t.Fatal(faults)
	}
	w := httptest.NewRecorder()
	newEngine(t, raw).Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/a", strings.NewReader("order")))
	return w
}

func TestStrategies(t *testing.T) {
	const (
		get     = ` , "method": "GET"`
		details = ` , "extra_config": {"backend/http": {"return_error_details": "first"}}`
		code    = ` , "extra_config": {"backend/http": {"return_error_code": true}}`
		marks   = ` , "method": "GET", "extra_config": {"modifier/lua-backend": {"pre": "request.load():headers('X-Mark', '!')"}}`
	)
	for _, c := range []struct {
		block    string
		backends []string
		status   int
		body     string // empty is any
		calls    string
	}{
		{`"strategy": "sequential"`, []string{"/a", "/u{resp0_id}"}, 200, `{"id":"ua"}`, "/a order, /ua order"},
		{`"strategy": "sequential", "sequential": false`, []string{"/403", "/b"}, 500, "", "/403 order"},
		{`"strategy": "parallel", "sequential": true`, []string{"/403", "/403"}, 500, "", "/403 order, /403 order"},
		{`"strategy": "", "sequential": true`, []string{"/403", "/b"}, 500, "", "/403 order"},
		{`"strategy": "fallback"`, []string{"/a", "/b"}, 200, `{"id":"a"}`, "/a order"},
		{`"strategy": "fallback"`, []string{"/503", "/404", "/c", "/d"}, 200, `{"id":"c"}`, "/503 order, /404 order, /c order"},
		{`"strategy": "fallback"`, []string{"/503" + get, "/b" + get}, 200, `{"id":"b"}`, "/503 order, /b order"},
		{`"strategy": "fallback"`, []string{"/503" + details, "/b"}, 200, `{"id":"b"}`, "/503 order, /b order"},
		{`"strategy": "fallback"`, []string{`/503 , "encoding": "no-op"`, "/b"}, 200, `{"id":"b"}`, "/503 order, /b order"},
		{`"strategy": "fallback"`, []string{"/503" + code, "/409" + code}, 409, "", "/503 order, /409 order"},
		{`"strategy": "fallback"`, []string{"/503" + marks, "/b" + get}, 200, "", "/503 order!, /b order"},
		{`"strategy": "fallback", "static": {"strategy": "errored", "data": {"id": "none"}}`, []string{"/503", "/502"}, 200, `{"id":"none"}`, "/503 order, /502 order"},
		{`"strategy": "fallback", "flatmap_filter": [{"type": "move", "args": ["id", "n"]}]`, []string{"/503", "/b"}, 200, `{"n":"b"}`, "/503 order, /b order"},
		{`"strategy": "sequential", "force_sandboxed_request": true`, []string{"/a" + marks, "/u{resp0_id}" + get}, 200, `{"id":"ua"}`, "/a order!, /ua order"},
	} {
		l := newCallLog(t)
		w := l.post(t, c.block, c.backends...)
		if calls := strings.Join(l.all(), ", "); w.Code != c.status || c.body != "" && w.Body.String() != c.body || calls != c.calls {
			t.Errorf("%s with %q: got %d %s after %q; want %d %s after %q", c.block, c.backends, w.Code, w.Body, calls, c.status, c.body, c.calls)
		}
	}
}

func TestFallbackCallsEveryShadow(t *testing.T) {
	const shadow = ` , "extra_config": {"proxy": {"shadow": true}}`
	l := newCallLog(t)
	l.post(t, `"strategy": "fallback"`, "/a", "/b", "/s"+shadow, "/t"+shadow)
	testkit.WaitFor(t, "the first backend and both shadows are called", func() bool {
		return slices.Equal(slices.Sorted(slices.Values(l.all())), []string{"/a order", "/s order", "/t order"})
	})
}

// A write must not reach a second backend after its client has been told that it failed.
func TestFallbackEndsWithTheTimeout(t *testing.T) {
	l := newCallLog(t)
	e := newEngine(t, conf(fmt.Sprintf(`{"endpoint": "/a", "timeout": "20ms", "extra_config": {"proxy": {"strategy": "fallback"}}, "backend": [
		{"host": [%[1]q], "url_pattern": "/hang"},
		{"host": [%[1]q], "url_pattern": "/b", "extra_config": {"modifier/lua-backend": {"skip_next": true}}}]}`, l.url)))
	if w := requestAs(e, "/a", ""); w.Code != http.StatusInternalServerError {
		t.Errorf("got %d %s; want 500", w.Code, w.Body)
	}
}
