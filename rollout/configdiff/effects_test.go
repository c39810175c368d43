package configdiff

import (
	"fmt"
	"strings"
	"testing"
)

func TestEffects(t *testing.T) {
	const token = `"auth/validator": {"alg": "RS256"}`
	e := func(path, pattern, blocks, backend string) string {
		return fmt.Sprintf(`{"endpoint": %q, "extra_config": {%s}, "backend": [{%s "url_pattern": %q}]}`, path, blocks, backend, pattern)
	}
	file := func(endpoints string) []byte {
		return []byte(`{"version": 3, "host": ["${env:SHOP}"], "endpoints": [` + endpoints + `]}`)
	}
	f := func(before, after, want string) {
		t.Helper()
		var got []string
		for _, i := range Of(file(before), file(after)).Effects() {
			got = append(got, i.Kind+" "+i.Subject)
		}
		if strings.Join(got, "; ") != want || Of(file(after), file(after)).Effects() != nil {
			t.Errorf("from %s to %s: got %q; want %q, and only once", before, after, got, want)
		}
	}
	open, filtered, guarded := e("/p/{id}", "/p/{id}", "", ""), e("/p/{id}", "/p/{id}", "", `"deny": ["cost"],`), e("/me", "/me", token, "")
	f(open, open+","+e("/top", "/p/7", token, ""), "path_closed GET /p/{id}")
	f(open, open+","+e("/top", "/p/7", token, `"host": ["${env:OTHER}"],`), "")
	f(open, open+","+e("/p/new", "/new", "", ""), "path_taken GET /p/{id}")
	f(open, open+","+e("/p/{id}/tags", "/p/{id}/tags", token, ""), "")
	f(filtered, filtered+","+e("/v2/{n}", "/p/{n}", "", ""), "protection_lost GET /v2/{n}")
	f(filtered, filtered+","+e("/v2/{n}", "/p/{n}", "", `"allow": ["name"],`), "")
	f(filtered, e("/p/{n}", "/p/{n}", "", ""), "protection_lost GET /p/{n}")
	f(filtered, e("/p/{n}", "/p/{n}", "", `"extra_config": {"proxy": {"flatmap_filter": [{"type": "del", "args": ["cost"]}]}},`), "")
	f(guarded, guarded+","+e("/v2/me", "/me", "", ""), "protection_lost GET /v2/me")
	f(guarded, guarded+","+e("/v2/me", "/me", token, ""), "")
	f(guarded, e("/me", "/me", "", `"extra_config": {`+token+`},`), "protection_lost GET /me")
	for _, key := range []string{"input_headers", "input_query_strings"} {
		passes := func(endpoint, backend string) string {
			return fmt.Sprintf(`{"endpoint": "/a", %q: [%s], "backend": [{"url_pattern": "/", %[1]q: [%[3]s]}]}`, key, endpoint, backend)
		}
		f(passes(`"A", "B"`, ""), passes(`"A"`, ""), "forwarding_lost GET /a")
		f(passes(`"*"`, ""), passes(`"*"`, `"A"`), "forwarding_lost GET /a")
		f(passes(`"A", "B"`, `"A"`), passes(`"A"`, ""), "")
		f(passes(`"A"`, ""), passes(`"*"`, ""), "")
	}
	bill := e("/k/{id}", "/bill/{id}", token, "")
	f(bill, bill+","+e("/b/{n}", "/bill/{n}?v=2", "", ""), "protection_lost GET /b/{n}")
	f(bill, bill+","+e("/c/*", "/bill", "", ""), "protection_lost GET /c/*")
	f(bill, bill+","+e("/c/*", "/bill", token, ""), "")
	f(bill, bill+","+e("/count", "/bill/count", "", ""), "")
	action := e("/drop", "/api?do=drop", token, "")
	f(action, action+","+e("/list", "/api?do=list", "", ""), "")
	origins := func(list string) string { return e("/a", "/", `"security/cors": {"allow_origins": [`+list+`]}`, "") }
	f(origins(`"https://a.test", "https://b.test"`), origins(`"https://a.test"`), "origin_lost https://b.test")
	f(origins(`"https://a.test"`), origins(`"https://*.test"`), "")
	f(origins(""), e("/a", "/", "", ""), "origin_lost *")

	cors := func(method, settings string) string {
		return fmt.Sprintf(`{"endpoint": "/a", "method": %q, "extra_config": {"security/cors": {%s}}, "backend": [{"url_pattern": "/"}]}`, method, settings)
	}
	f(cors("PUT", `"allow_methods": ["GET", "PUT"]`), cors("PUT", `"allow_methods": ["GET", "put"]`), "cors_method_lost PUT")
	f(cors("PUT", `"allow_methods": ["PUT"]`), cors("PUT", ""), "cors_method_lost PUT")
	f(cors("GET", `"allow_methods": ["GET", "PUT"]`), cors("GET", ""), "")
	f(cors("GET", `"allow_headers": ["A", "B"]`), cors("GET", `"allow_headers": ["a"]`), "cors_header_lost B")
	f(cors("GET", `"allow_headers": ["A"]`), cors("GET", `"allow_headers": ["*"]`), "")

	limited := func(block, rates string) string { return e("/a", "/", `"qos/ratelimit/`+block+`": {`+rates+`}`, "") }
	f(limited("router", `"max_rate": 5`), e("/a", "/", "", ""), "limit_lost GET /a")
	f(limited("router", `"max_rate": 5`), limited("router", `"max_rate": 0`), "limit_lost GET /a")
	f(limited("router", `"max_rate": 5, "client_max_rate": 1, "strategy": "ip"`), limited("router", `"max_rate": 5`), "limit_lost GET /a")
	const spared = `"extra_config": {"qos/ratelimit/proxy": {"max_rate": 9}},`
	f(e("/a", "/", `"qos/ratelimit/router": {"max_rate": 5}`, spared), e("/a", "/", "", spared), "limit_lost GET /a")
	f(e("/a", "/", "", spared), e("/a", "/", "", ""), "limit_lost GET /a")
	f(limited("router", `"max_rate": 5`), limited("router/redis", `"max_rate": 50`), "")

	f(guarded, e("/me", "/v2/me", "", ""), "check_lost GET /me")
	f(e("/me", "/me", `"auth/validator": {"alg": "RS256", "roles": ["admin"]}`, ""), guarded, "check_lost GET /me")
}

func TestNewNamesRemoveNothing(t *testing.T) {
	const text = `{"endpoints": [{"endpoint": "/u/{NAME}"}], "extra_config": {"auth/api-keys": {"keys": [{"key": "${env:KEY}", "@name": "NAME"}]}}}`
	before, after := []byte(strings.ReplaceAll(text, "NAME", "a")), []byte(strings.ReplaceAll(text, "NAME", "b"))
	if ends, _, _ := Of(before, after).JSON(); len(ends) != 1 || ends[0].Change != Changed || len(Of(before, after).Impacts()) > 0 {
		t.Errorf("got %v and %v; want one changed endpoint", ends, Of(before, after).Impacts())
	}
	if got := fmt.Sprint(Of(before, after).Renamed()); got != "map[GET /u/{a}:GET /u/{b}] map[a:b]" {
		t.Errorf("got the new names %s", got)
	}
}

func TestANewServerClosesWebSockets(t *testing.T) {
	f := func(blocks, before, after, want string) {
		t.Helper()
		file := func(keys string) []byte {
			const format = `{"version": 3, %s "endpoints": [{"endpoint": "/ws", "extra_config": {%s}, "backend": [{"host": ["ws://chat"], "disable_host_sanitize": true, "url_pattern": "/"}]}]}`
			return fmt.Appendf(nil, format, keys, blocks)
		}
		var got string
		for _, i := range Of(file(before), file(after)).Effects() {
			got += i.Text
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("from %s to %s: got %q; want %q", before, after, got, want)
		}
	}
	f(`"websocket": {}`, "", `"idle_timeout": "1m",`, "sets another idle_timeout, so each node replaces its worker and closes all WebSockets")
	f(`"websocket": {}`, `"idle_timeout": "60s",`, `"idle_timeout": "1m", "name": "chat",`, "")
	f("", "", `"idle_timeout": "1m",`, "")
}
