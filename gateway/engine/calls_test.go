package engine

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestTypesReachTheBuilder(t *testing.T) {
	host := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/first" {
			io.WriteString(w, `{"active": true, "none": null, "object": {"id": 3}, "empty": ""}`)
			return
		}
		fmt.Fprintf(w, `{"call": %q}`, r.RequestURI)
	})
	script := func(level, code string) string {
		return fmt.Sprintf(`"modifier/lua-%s": {"pre": "local r = request.load(); %s"}`, level, code)
	}
	for _, c := range []struct{ pattern, endpoint, backend, want string }{
		{pattern: "/a/{JWT.none}"},
		{pattern: "/a/{JWT.object}?b={resp0_empty}", endpoint: `"@optional": ["resp0_empty"],`},
		{pattern: "/a?b={resp0_object}"},
		{pattern: "/a?b={resp0_none}&c={resp0_empty}", endpoint: `"@optional": ["resp0_none", "resp0_empty"],`, want: "/a?c="},
		{pattern: "/a/{JWT.none}", endpoint: script("proxy", "r:params('JWT.none', 'guest')") + ",", want: "/a/guest"},
		{pattern: "/a/{resp0_empty}", backend: script("backend", "r:url(r:url() .. '?b=1')")},
		{pattern: "/a/{resp0_empty}", backend: script("backend", "r:url('"+host+"/guest')"), want: "/guest"},
		{pattern: "/a%2Fb//c", backend: script("backend", "r:url('"+host+"/v2' .. r:path())"), want: "/v2/a%2Fb//c"},
	} {
		e := newEngine(t, withService(host, "", `{"endpoint": "/a", "concurrent_calls": 2,
			"extra_config": {`+c.endpoint+`"proxy": {"sequential": true}, "auth/introspection": {"url": "`+host+`/first"}},
			"backend": [{"url_pattern": "/first"}, {"url_pattern": "`+c.pattern+`", "extra_config": {`+c.backend+`}}]}`))
		var got struct{ Call string }
		json.Unmarshal(expectStatus(t, e, 200, "/a", "Authorization", "a").Body.Bytes(), &got)
		if got.Call != c.want {
			t.Errorf("%+v: got the call %q", c, got.Call)
		}
	}
}

func TestChecksJudgeTheSegmentsThatAreServed(t *testing.T) {
	host := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		if project, asked := strings.CutPrefix(r.RequestURI, "/ask/"); asked && !strings.HasPrefix(r.Header.Get("X-Forwarded-Uri"), "/p/"+project+"/") {
			w.WriteHeader(http.StatusForbidden)
		}
		io.Copy(w, r.Body)
	})
	const condition = `"validation/cel": [{"check_expr": "req_path.startsWith('/p/$PROJECT/')"}]`
	script := func(level, class, method string) string {
		return fmt.Sprintf(`"modifier/lua-%s": {"allow_open_libs": true,
			"pre": "local r = %s.load(); if r:body() ~= 'text' or not r:%s():find('/p/$PROJECT/', 1, true) then custom_error('', 403) end"}`, level, class, method)
	}
	for _, c := range []struct{ service, endpoint, backend string }{
		{endpoint: `"auth/forward": {"url": "` + host + `/ask/$PROJECT"}`},
		{endpoint: condition},
		{endpoint: condition + `, "modifier/lua-proxy": {"pre": "local a = 1"}`},
		{backend: condition},
		{service: "," + script("endpoint", "ctx", "url")},
		{endpoint: script("endpoint", "ctx", "url")},
		{endpoint: script("proxy", "request", "path")},
		{backend: script("backend", "request", "path")},
		{backend: script("backend", "request", "url")},
	} {
		f := func(project, keeps string, served map[string]bool) {
			t.Helper()
			for route, pattern := range map[string]string{"/p/*": "/p", "/__catchall": "/"} {
				raw := withService(host, `"@backend_keeps": [`+keeps+`]`+c.service, `{"endpoint": "`+route+`", "method": "POST", "output_encoding": "no-op",
					"extra_config": {`+c.endpoint+`}, "backend": [{"url_pattern": "`+pattern+`", "extra_config": {`+c.backend+`}}]}`)
				e := newEngine(t, bytes.ReplaceAll(raw, []byte("$PROJECT"), []byte(project)))
				for path, want := range served {
					w := httptest.NewRecorder()
					e.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, strings.NewReader("text")))
					if got := w.Body.String() == "text"; got != want {
						t.Errorf("%+v allows %s, and %s keeps [%s]: %s got %d %q", c, project, route, keeps, path, w.Code, w.Body)
					}
				}
			}
		}
		f("team", "", map[string]bool{"/p/team/a%2Fb//c": true, "/p/team%2Fpay/a": false, "/p/team%2fpay/a|b": false, "/p//team/a": false, "/p/./team/a": false})
		f("team%2Fpay", "", map[string]bool{"/p/team%2Fpay/a": false})
		f("team%2Fpay", `"%2F"`, map[string]bool{"/p/team%2Fpay/a": true, "/p/team/pay/a": false})
		f("https://a", `"//"`, map[string]bool{"/p/https://a/b": true, "/p/https:/a/b": false})
	}
}

func TestRedirectsCarryNoSecret(t *testing.T) {
	l := newLab(t)
	other := mockURL(t, func(w http.ResponseWriter, r *http.Request) { r.Header.Write(w) })
	backend := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/own" {
			r.Header.Write(w)
			return
		}
		http.Redirect(w, r, map[string]string{"/away": other, "/home": "/own"}[r.URL.Path], http.StatusFound)
	})
	endpoint := strings.Replace(passing("/{where}", "/{where}?appid=key-in-url"), `"url_pattern"`, `"host": ["`+backend+`"], "url_pattern"`, 1)
	adders := append(specimens(t, func(s specimen) bool { return s.isLogin() && !s.has("auth/basic") }),
		specimen{Backend: jsonObject{"modifier/martian": jsonObject{"header.Modifier": jsonObject{"name": "X-Who", "value": "alice"}}}},
		specimen{Backend: jsonObject{"modifier/lua-backend": jsonObject{"pre": "request.load():headers('X-Who', 'alice')"}}},
		specimen{Service: jsonObject{"modifier/lua-endpoint": jsonObject{"pre": "ctx.load():headers('X-Who', 'alice')"}}})
	for _, s := range adders {
		f := func(path string, trusted []string, want bool) {
			t.Helper()
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
			r.Header.Set("X-Own", "1")
			s.present(t, r, "alice")
			newEngine(t, l.config(t, endpoint, s, specimen{Backend: jsonObject{"@trusted_redirects": trusted}})).Handler().ServeHTTP(w, r)
			has := func(text string) bool { return strings.Contains(w.Body.String(), text) }
			if has("X-Who: alice") != want || has("key-in-url") != want || !has("X-Own: 1") {
				t.Errorf("%+v: after %s, trusting %q, the server got %s", s, path, trusted, w.Body)
			}
		}
		f("/away", nil, false)
		f("/home", nil, true)
		f("/away", []string{other}, true)
	}
}

func TestRedirectsOfScriptsAndKeysCarryNoSecret(t *testing.T) {
	arrived := make(chan http.Header, 1)
	other := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		select {
		case arrived <- r.Header:
		default:
		}
		io.WriteString(w, `{"keys": []}`)
	})
	moved := mockURL(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other, http.StatusFound) }) + "/?key=secret"
	backend := mockURL(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{}`) })
	// Its header is {"alg":"RS256","kid":"k"}, which makes the gateway fetch the keys.
	const token = "eyJhbGciOiJSUzI1NiIsImtpZCI6ImsifQ.e30.c2ln"
	for _, block := range []string{
		`"modifier/lua-proxy": {"pre": "http_response.new('` + moved + `', 'GET', '', {['X-Api-Key'] = 'secret'}):close()"}`,
		`"auth/validator": {"alg": "RS256", "jwk_url": "` + moved + `", "disable_jwk_security": true}`,
	} {
		e := newEngine(t, withService(backend, "", `{"endpoint": "/a", "backend": [{"url_pattern": "/"}], "extra_config": {`+block+`}}`))
		r := httptest.NewRequest(http.MethodGet, "/a", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		e.Handler().ServeHTTP(httptest.NewRecorder(), r)
		if got := fmt.Sprint(testkit.Receive(t, arrived)); strings.Contains(got, "secret") {
			t.Errorf("%s: the other server got %s", block, got)
		}
	}
}

func TestASessionCookieMakesAResponsePrivate(t *testing.T) {
	host := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Set-Cookie"] = r.Header["Cookie"]
		w.Header().Set("Cache-Control", "Public, s-maxage=9, max-age=60")
		w.Header().Set("CDN-Cache-Control", "max-age=9")
		io.WriteString(w, `{"a": 1}`)
	})
	for _, c := range []struct{ setting, block string }{
		{setting: `"output_encoding": "no-op",`},
		{setting: `"cache_ttl": "1m",`},
		{block: `, "modifier/response-headers": {"add": {"Cache-Control": ["public, max-age=60"]}}`},
	} {
		e := newEngine(t, withService(host, "", `{"endpoint": "/a", `+c.setting+` "backend": [{"url_pattern": "/"}], "extra_config": {"auth/forward": {"url": "`+host+`"}`+c.block+`}}`))
		if h := expectStatus(t, e, 200, "/a", "Cookie", "sid=1").Header(); fmt.Sprint(h["Cache-Control"], h["Cdn-Cache-Control"]) != "[private, max-age=60] []" {
			t.Errorf("%+v with a cookie: got %v", c, h)
		}
		if h := expectStatus(t, e, 200, "/a").Header(); !strings.Contains(h.Get("Cache-Control"), "ublic") {
			t.Errorf("%+v without a cookie: got %v", c, h)
		}
	}
}
