package redact

import (
	"strings"
	"testing"
)

const someJWT = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJ3cmVuIn0.c2ln"

func TestEachPlaceHasItsRule(t *testing.T) {
	f := func(name, value, want string) {
		t.Helper()
		place := PlaceOf(name)
		if got := place.Mask(value); got != want {
			t.Errorf("%s=%q: got %q; want %q", name, value, got, want)
		}
		if got := place.Mask(want); got != want {
			t.Errorf("%s=%q changes to %q when it is masked again", name, want, got)
		}
	}
	f("http.route", "/tables/:id?api_key=Vk83&units=si&city=:city&who={id}&raw", "/tables/:id?api_key=REDACTED&units=REDACTED&city=:city&who={id}&raw")
	f("http_route", "/a?k=${env:KEY}&Zm9vYmFyMTIzNA==", "/a?k=${env:KEY}&REDACTED")
	f("clientname", "/hook/"+someJWT, "/hook/REDACTED")
	f("http.route", "/bnk_accounts/:id", "/bnk_accounts/:id")
	f("http.route", "orders@file", "orders@file")
	f("url.path", "/reset/"+someJWT+"/4bf92f3577b34da6a3ce929d0e0e4736", "/reset/REDACTED/4bf92f3577b34da6a3ce929d0e0e4736")
	f("url.query", "page=2&sig=x&mail=ann@example.org", "page=2&sig=REDACTED&mail=REDACTED")
	f("url.full", "http://shop:pass@index:9200/find?q=tea&code=7#access_token=a", "http://REDACTED@index:9200/find?q=tea&code=REDACTED#access_token=REDACTED")
	f("http.request.header.x-api-key", "abc", "REDACTED")
	f("http.request.header.referer", "https://shop.example/?pwd=a&p=1", "https://shop.example/?pwd=REDACTED&p=1")
	f("exception.message", `Get "http://a/b?u=ann": EOF`, `Get "http://a/b?u=REDACTED": EOF`)
	f("exception.stacktrace", "password=a\n\tat io.Http2ConnectionHandlerImpl.run", "password=REDACTED\n\tat io.Http2ConnectionHandlerImpl.run")
	f("peer.url", "amqp://guest:pass@broker/", "amqp://REDACTED@broker/")
	for _, name := range []string{"service.name", "service.version", "service.instance.id", "enduser.id"} {
		f(name, "shop@10.0.0.1:8080~4bf92f3577b34da6a3ce?a=b", "shop@10.0.0.1:8080~4bf92f3577b34da6a3ce?a=b")
	}
}

func TestACallLosesAllValuesOfItsQuery(t *testing.T) {
	const want = "https://vendor/w?appid=REDACTED"
	if got := PlaceOf("url.full").MaskCall("https://vendor/w?appid=abc"); got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestCutCall(t *testing.T) {
	for text, want := range map[string]string{
		`Get "http://u:p@a/bnk_abcdefgh?v=1": EOF`: `Get "http://REDACTED@a/bnk_REDACTED?v=REDACTED": |EOF`,
		`Get "http://a/b;session=1": EOF`:          `|Get "http://a/b;session=1": EOF`,
		`with password=a, Get "http://a/": EOF`:    `|with password=a, Get "http://a/": EOF`,
	} {
		if call, cause := CutCall(text); call+"|"+cause != want {
			t.Errorf("%s: got %s|%s; want %s", text, call, cause, want)
		}
	}
}

func TestSpanNames(t *testing.T) {
	for name, want := range map[string]string{
		"GET /tables/:id?key=a":               "GET /tables/:id?key=REDACTED",
		"/reset/" + someJWT:                   "/reset/REDACTED",
		"SELECT a/2 FROM t WHERE x=? AND y=1": "SELECT a/2 FROM t WHERE x=? AND y=1",
	} {
		if got := SpanName(name); got != want {
			t.Errorf("%q: got %q; want %q", name, got, want)
		}
	}
}

// A stored series goes on only if its masked label stays as it is.
func FuzzPattern(f *testing.F) {
	f.Add("http://a:b@c/:id?a=1&b=:b&&=&c==")
	f.Add("/" + someJWT + "?" + someJWT)
	f.Fuzz(func(t *testing.T, route string) {
		once := Pattern(route)
		isURL := strings.Contains(route, "://") // Its masked user can complete another one.
		if twice := Pattern(once); twice != once && !isURL {
			t.Errorf("%q becomes %q, and then %q", route, once, twice)
		}
	})
}
