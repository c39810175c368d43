package engine

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestTruncatedResponsesFail(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/sized" {
			w.Header().Set("Content-Length", "100")
		}
		if r.URL.Path != "/empty" {
			fmt.Fprint(w, "half")
		}
		w.(http.Flusher).Flush()
		if r.URL.Path == "/open" {
			<-r.Context().Done()
		}
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(backend.Close)
	s := newSink(t)
	tel := newTelemetry(t, s, 1)
	const noop = `{"endpoint": "/%s/{n}", "output_encoding": "no-op", "backend": [{"host": [%q], "url_pattern": "/{n}", "extra_config": {%s}}]}`
	srv, base := serve(t, newEngineWith(t, conf(fmt.Sprintf(noop, "fast", backend.URL, ""), fmt.Sprintf(noop, "plain", backend.URL, `"qos/http-cache": {}`),
		fmt.Sprintf(noop, "lua", backend.URL, `"modifier/lua-backend": {"post": "response.load():body()"}`)), tel), ServerSettings{H2C: true})
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	for _, path := range []string{"/fast/chunked", "/fast/sized", "/fast/empty", "/plain/chunked", "/plain/sized"} {
		for _, client := range []*http.Client{{}, {Transport: h2}} {
			resp, err := client.Get(base + path)
			if err != nil {
				t.Fatal(err)
			}
			if body, err := io.ReadAll(resp.Body); err == nil {
				t.Errorf("%s over %s: got %q as a whole body", path, resp.Proto, body)
			}
			resp.Body.Close()
		}
		if text, err := io.ReadAll(dialAndSend(t, base, "GET "+path+" HTTP/1.0\r\n\r\n")); err == nil {
			t.Errorf("%s over HTTP/1.0: got %q and an orderly end", path, text)
		}
	}
	get(t, base+"/lua/chunked")
	resp, err := http.Get(base + "/fast/open")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close() // a client that leaves is no error
	testkit.WaitFor(t, "all requests have ended", func() bool {
		h2.CloseIdleConnections()
		http.DefaultClient.CloseIdleConnections()
		return srv.Connections() == 0
	})
	flush(t, tel)
	got := map[string]uint64{}
	for _, p := range s.points(t, "http.server.request.duration") {
		a := attrs(p.Attributes())
		got[a["http.response.status_code"]+" "+a["error.type"]] += p.Count()
	}
	if want := (map[string]uint64{"502 incomplete_body": 15, "500 500": 1, "200 ": 1}); !maps.Equal(got, want) {
		t.Errorf("telemetry: got %v; want %v", got, want)
	}
}

func TestParametersStayTextInQueries(t *testing.T) {
	for _, fast := range []string{"true", "false"} {
		_, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.RawQuery) },
			`"disable_path_decoding": true, "@fast_path": `+fast,
			`"output_encoding": "no-op", "input_query_strings": ["q"], "backend": [{"url_pattern": "/x?id={n}&k=1"}]`)
		for _, value := range []string{"7", "a&k=2", "a+b c", "a;b", "é", "1,2:3@4", "a#b", "a?b", "100%", "%26&k=2", "{{.N}}"} {
			_, _, query := get(t, base+"/"+url.PathEscape(value)+"?q=%26")
			if got, err := url.ParseQuery(query); err != nil || !reflect.DeepEqual(got, url.Values{"id": {value}, "k": {"1"}, "q": {"&"}}) {
				t.Errorf("%q, fast %s: the backend got %q", value, fast, query)
			}
		}
	}
	f := func(pattern, value, want string) {
		t.Helper()
		calls := urlpattern.NewBuilder(urlpattern.Parse("?"+pattern), urlpattern.Options{})
		call, err := calls.Build(urlpattern.Values{Params: map[string]string{"Resp0_a": value, "Id": value, "JWT.sub": value}})
		if got := call.Target; err != nil || got != "?"+want {
			t.Errorf("%s with %q: got %s; want %s", pattern, value, got, want)
		}
	}
	f("a={{.Resp0_a}}&{{.Resp0_a}}", "x=1&y", "a=x%3D1%26y&x=1&y")
	f("a={{.Resp0_a}}&b={{.Id}}", "a%20b+c", "a=a%20b+c&b=a%20b+c")
	f("k=1&{{.Id}}", "color=dark red&size=m#", "k=1&color=dark%20red&size=m%23")
	f("k=1&{{.Id}}", "a=1&K[]=2", "k=1&a%3D1%26K%5B%5D%3D2")
	f("k=1&{{.Id}}", "%6B=2", "k=1&%256B%3D2")
	f("u={{.JWT.sub}}&{{.JWT.sub}}", "a+b%40c=", "u=a%2Bb%2540c%3D&a%2Bb%2540c%3D")
}

func TestHopByHopHeadersStop(t *testing.T) {
	for _, fast := range []string{"true", "false"} {
		_, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) {
			maps.Copy(w.Header(), http.Header{"Connection": {"x-hop"}, "X-Hop": {"1"}, "Keep-Alive": {"hop"}, "Proxy-Authenticate": {"hop"}, "X-Down": {"1"}})
			_ = r.Header.Write(w)
		}, `"@fast_path": `+fast, `"output_encoding": "no-op", "input_headers": ["*"],`+oneBackend)
		raw, err := io.ReadAll(dialAndSend(t, base, "GET /a HTTP/1.1\r\nHost: a\r\nConnection: close, x-hop, X-Forwarded-For\r\nX-Hop: 1\r\n"+
			"TE: hop\r\nUpgrade: hop\r\nKeep-Alive: hop\r\nProxy-Authorization: hop\r\nX-Up: 1\r\n\r\n"))
		text := strings.ToLower(string(raw))
		if err != nil || strings.Contains(text, "hop") || !strings.Contains(text, "x-up") || !strings.Contains(text, "x-down") || !strings.Contains(text, "x-forwarded-for") {
			t.Errorf("fast %s: got %s, %v; want only end-to-end headers", fast, raw, err)
		}
	}
}

func TestListedHopByHopHeadersPass(t *testing.T) {
	for _, fast := range []string{"true", "false"} {
		_, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.Header["Proxy-Authorization"], r.Header["Te"], r.Header["Upgrade"], r.Header["Connection"], r.Header["Keep-Alive"])
		}, `"@fast_path": `+fast, `"output_encoding": "no-op", "input_headers": ["*", "proxy-authorization", "TE", "Upgrade", "Connection"],`+oneBackend)
		raw, err := io.ReadAll(dialAndSend(t, base, "GET /a HTTP/1.1\r\nHost: a\r\nConnection: close,X-Forwarded-For,TE\r\n"+
			"TE: trailers\r\nUpgrade: foo\r\nKeep-Alive: 5\r\nProxy-Authorization: Bearer a\r\n\r\n"))
		if want := "[Bearer a] [trailers] [foo] [close,TE] []"; err != nil || !strings.HasSuffix(string(raw), want) {
			t.Errorf("fast %s: got %s, %v; want %s", fast, raw, err, want)
		}
	}
}

func TestAResponseBeforeTheUploadsEndArrives(t *testing.T) {
	_, base := boundedGateway(t, func(w http.ResponseWriter, _ *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		fmt.Fprint(c, "HTTP/1.1 413 Too Large\r\nContent-Length: 2\r\nConnection: close\r\n\r\nno")
		c.Close()
	}, "", `"method": "POST", "output_encoding": "no-op",`+oneBackend)
	body := strings.Repeat("x", 4<<20)
	for range 30 {
		c := dialAndSend(t, base, fmt.Sprintf("POST /a HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", len(body)))
		go io.WriteString(c, body)
		if resp, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || resp.StatusCode != http.StatusRequestEntityTooLarge {
			t.Fatalf("got %v, %v; want 413", resp, err)
		}
		c.Close()
	}
}

func TestAClaimIsOneSegment(t *testing.T) {
	keys := newCorpusBackend(t).URL + "/jwks"
	e := newEngine(t, conf(`{"endpoint": "/me/{n}", "output_encoding": "no-op", "backend": [`+at(mirror(t), "/u/{JWT.sub}/{n}?of={JWT.sub}")+`], `+
		extra("auth/validator", `{"alg": "HS256", "disable_jwk_security": true, "jwk_url": "`+keys+`"}`)+`}`))
	for claim, want := range map[string]string{
		"auth0|7":                    "GET /u/auth0%7C7/%7C?of=auth0%7C7 ",
		"guest_x.com#EXT#@t.example": "GET /u/guest_x.com%23EXT%23@t.example/%7C?of=guest_x.com%23EXT%23@t.example ",
		"a/b?c":                      "GET /u/a%2Fb%3Fc/%7C?of=a/b%3Fc ",
		"100%":                       "GET /u/100%25/%7C?of=100%25 ",
		"a%64min":                    "GET /u/a%2564min/%7C?of=a%2564min ",
		"..":                         "",
		"7/../8":                     "",
	} {
		w := sendLine(t, e, "GET /me/|", "Authorization: Bearer "+tokenWith(t, "corpus", string(corpusKey), map[string]any{"sub": claim}))
		if w.Body.String() != want || want == "" && w.Code != http.StatusBadRequest {
			t.Errorf("%q: got %d %q; want %q", claim, w.Code, w.Body, cmp.Or(want, "400"))
		}
	}
}

// A decoder does not read a chunked response to its end, which the cache must see.
func TestCacheStoresDecodedResponses(t *testing.T) {
	var calls atomic.Int64
	_, base := boundedGateway(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=600")
		fmt.Fprintf(w, `{"n":%d}%3000s`, calls.Add(1), "")
	}, "", backendWith(`"qos/http-cache": {}`))
	testkit.WaitFor(t, "a hit", func() bool {
		before := calls.Load()
		_, _, body := get(t, base+"/a")
		return body == fmt.Sprintf(`{"n":%d}`, before)
	})
}

func TestParametersStayInTheirPathSegment(t *testing.T) {
	backend := func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]string{"v": r.URL.Query().Get("v"), "next_page": r.URL.Query().Get("v"), "target": r.URL.RequestURI()})
	}
	sequence := func(pattern string) string {
		_, base := boundedGateway(t, backend, `"disable_access_log": true`, `"input_query_strings": ["v"], "extra_config": {"proxy": {"sequential": true}},
			"backend": [{"url_pattern": "/{n}", "allow": ["v", "next_page"]}, {"url_pattern": "`+pattern+`", "input_query_strings": ["none"]}]`)
		return base
	}
	f := func(base, value, want string) {
		t.Helper()
		_, _, body := get(t, base+"/1?v="+url.QueryEscape(value))
		var got struct{ Target string }
		if err := json.Unmarshal([]byte(body), &got); err != nil || got.Target != want {
			t.Errorf("%q: got %s; want the second backend to get %q", value, body, want)
		}
	}
	base := sequence("/users/{resp0_v}/orders?admin=0")
	f(base, "a.b/c", "/users/a.b/c/orders?admin=0")
	for _, value := range []string{"a?admin=1#", "a#", "../admin", "a/%2e%2E/b", "."} {
		f(base, value, "")
	}
	f(sequence("/{resp0_v}"), "page?n=2", "/page?n=2")
	f(sequence("/users/{resp0_v}"), "7?admin=1", "")
	f(sequence("/api/{resp0_next_page}"), "items?n=2", "/api/items?n=2")
	joined := sequence("/api{resp0_v}")
	f(joined, "/items?n=2&up=../a", "/api/items?n=2&up=../a")
	f(joined, "/../admin?n=2", "")
	if status, _, _ := get(t, base+"/%2e%2e"); status != http.StatusBadRequest {
		t.Errorf("the parameter ..: got status %d; want 400", status)
	}
}

func TestRevisionKeepsTheHealthPathOfTheNode(t *testing.T) {
	f := func(own, revision string, want ...string) {
		t.Helper()
		file := func(router string) []byte {
			return []byte(`{"version": 3, "extra_config": {"@cluster": {}` + router + `}}`)
		}
		merged, _, err := krakendfile.Merge(file(own), file(revision))
		if err != nil {
			t.Fatal(err)
		}
		_, base := serve(t, newEngineWith(t, merged, nil), ServerSettings{})
		for _, path := range []string{"/__health", "/healthz"} {
			if status, _, _ := get(t, base+path); (status == http.StatusOK) != slices.Contains(want, path) {
				t.Errorf("%s: %s has status %d; want only %q to answer", merged, path, status, want)
			}
		}
	}
	const moved, disabled = `, "router": {"health_path": "/healthz"}`, `, "router": {"disable_health": true}`
	f("", "", "/__health")
	f("", moved, "/__health", "/healthz")
	f(moved, "", "/__health", "/healthz")
	f(moved, moved, "/healthz")
	f("", disabled, "/__health")
	f(disabled, disabled)
}
