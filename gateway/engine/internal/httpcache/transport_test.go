package httpcache

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// origin responds with its status and fields, and the number of the call as the body.
type origin struct {
	status       int
	fields, rest string // rest replaces the framing and the body
	calls        int
	asked        http.Header
}

func (o *origin) RoundTrip(req *http.Request) (*http.Response, error) {
	o.calls++
	o.asked = req.Header
	rest := cmp.Or(o.rest, fmt.Sprintf("Content-Length: 1\n\n%d", o.calls%10))
	return http.ReadResponse(bufio.NewReader(strings.NewReader(fmt.Sprintf("HTTP/1.1 %d X\n%s\n%s", cmp.Or(o.status, 200), o.fields, rest))), req)
}

func newTransport(o *origin) *Transport {
	s := new(Store)
	s.Resize(1 << 20)
	c := s.NewCache()
	c.Resize(1<<20, 0)
	return &Transport{Cache: c, Next: o}
}

// ask sends a request such as "GET /a" with at most one field.
func (t *Transport) ask(line, field string) (http.Header, string) {
	method, path, _ := strings.Cut(line, " ")
	req, _ := http.NewRequest(method, "http://backend"+path, io.MultiReader())
	if name, value, _ := strings.Cut(field, ": "); name == "body" {
		req.Body = io.NopCloser(strings.NewReader(value))
	} else if name != "" {
		req.Header.Set(name, value)
	}
	resp, err := t.RoundTrip(req)
	if err != nil {
		return nil, ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.Header, string(body)
}

const cc, fresh = "Cache-Control: ", "Cache-Control: max-age=60"

func TestReuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(o origin, first, second string, want bool) {
			t.Helper()
			c := newTransport(&o)
			c.ask("GET /", first)
			time.Sleep(10 * time.Second)
			h, _ := c.ask("GET /", second)
			if hit := o.calls == 1; hit != want || hit && (h.Get("Age") != "10" || h["Set-Cookie"] != nil) {
				t.Errorf("%+v after %q and %q: got hit %v with %v; want %v", o, first, second, hit, h, want)
			}
		}
		for fields, want := range map[string]bool{
			fresh: true, "A: b": false, cc + "max-age=10": false, cc + `MAX-AGE="60"`: true, cc + "max-age=99999999999999999999": true, cc + "max-age=-1": false,
			fresh + ", Private": false, fresh + "\n" + cc + `private="a,b"`: false, fresh + ", no-store": false, fresh + ", no-cache": false,
			fresh + `, a="b, private"`: true, fresh + `, a="b, private`: false, fresh + ", s-maxage=5": false, cc + "max-age=0, s-maxage=60": true,
			fresh + "\nAge: 55": false, fresh + "\nVary: A, *": false, "Expires: 0": false, "Expires: Sun, 02 Jan 2000 00:00:00 GMT": true,
			fresh + "\nSet-Cookie: a=1": false, fresh + ", public\nSet-Cookie: a=1": true,
		} {
			f(origin{fields: fields}, "", "", want)
		}
		for _, field := range []string{"Authorization: a", "Range: bytes=0-0", "body: a"} {
			f(origin{fields: fresh}, field, "", false)
			f(origin{fields: fresh}, "", field, false)
		}
		for _, field := range []string{cc + "no-cache", cc + "max-age=5", cc + "min-fresh=55", "Pragma: no-cache"} {
			f(origin{fields: fresh}, "", field, false)
		}
		f(origin{fields: fresh}, cc+"no-store", "", false)
		f(origin{fields: cc + "max-age=5"}, "", fresh, false)
		f(origin{fields: cc + "max-age=5"}, "", cc+"max-stale", true)
		f(origin{fields: cc + "max-age=5, must-revalidate"}, "", cc+"max-stale", false)
		f(origin{fields: fresh + ", public"}, "Authorization: a", "Authorization: b", true)
		f(origin{fields: fresh + "\nVary: a"}, "A: 1", "A: 1", true)
		f(origin{fields: fresh + "\nVary: a"}, "", "A: 1", false)
		f(origin{fields: fresh + "\nContent-Encoding: gzip"}, "Accept-Encoding: gzip", "", false)
		f(origin{fields: fresh, status: 206}, "", "", false)
		f(origin{fields: fresh, rest: "Content-Length: 9\n\nhalf"}, "", "", false)
		f(origin{fields: fresh, rest: "Transfer-Encoding: chunked\n\n4\r\nhalf\r\n"}, "", "", false)
		f(origin{fields: fresh, rest: "\nhalf or whole"}, "", "", false)
	})
}

func TestLifeOfAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &origin{fields: fresh + ", stale-if-error=600\nEtag: \"a\"\nContent-Encoding: gzip"}
		c := newTransport(o)
		want := func(step, body string, calls int) {
			t.Helper()
			if h, got := c.ask("GET /", ""); got != body || o.calls != calls || h.Get("Content-Encoding") != "gzip" {
				t.Fatalf("%s: got %q, %v after %d calls; want %q after %d", step, got, h, o.calls, body, calls)
			}
		}
		want("miss", "1", 1)
		testkit.Step(time.Minute)
		o.status = 500
		want("stale-if-error", "1", 2)
		o.status = 304
		want("validation", "1", 3)
		if got := o.asked.Get("If-None-Match"); got != `"a"` {
			t.Errorf("got If-None-Match %s", got)
		}
		want("fresh again", "1", 3)
		o.status = 200
		c.ask("POST /", "")
		want("invalidated", "5", 5)
		c.Identity = "other"
		want("other credentials", "6", 6)
		testkit.Step(time.Minute)
		o.status, o.fields = 304, o.fields+"\n"+cc+"private"
		want("turns private", "6", 7)
		o.status = 200
		want("is gone", "8", 8)
	})
}

func TestAResponseFromBeforeAWriteIsNotStored(t *testing.T) {
	c := newTransport(&origin{fields: fresh})
	req, _ := http.NewRequest(http.MethodGet, "http://backend/a", nil)
	slow, err := c.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	c.ask("PUT /a", "")
	io.ReadAll(slow.Body)
	for range 2 {
		if _, got := c.ask("GET /a", ""); got != "3" {
			t.Errorf("got the response %s; want 3, which follows the write", got)
		}
	}
}

func TestEachLimitWorksAlone(t *testing.T) {
	for name, limit := range map[string]func(*Cache){
		"bytes": func(c *Cache) { c.Resize(800, 0) }, "items": func(c *Cache) { c.Resize(1<<20, 10) }, "store": func(c *Cache) { c.store.Resize(15_000) },
	} {
		o := &origin{fields: cc + "max-age=6000"}
		c := newTransport(o)
		limit(c.Cache)
		for i := range 100 {
			c.ask("GET /popular", "")
			c.ask(fmt.Sprint("GET /", i), "")
		}
		if n := len(c.Cache.store.byTarget); n > 10 || o.calls != 101 {
			t.Errorf("%s: got %d entries and %d calls; want at most 10, and 101", name, n, o.calls)
		}
	}
}

func FuzzHeaders(f *testing.F) {
	f.Add(fresh+", a=\"\\\"\"\nVary: a\nAge: 1", cc+"max-stale=1")
	f.Fuzz(func(t *testing.T, fields, field string) {
		c := newTransport(&origin{fields: fields})
		c.ask("GET /", field)
		c.ask("GET /", field)
		c.Cache.Resize(0, 0)
		if s := c.Cache.store; s.recent.Weight() != 0 || s.arriving.Load() != 0 {
			t.Errorf("an empty store counts %d and %d bytes", s.recent.Weight(), s.arriving.Load())
		}
		c = newTransport(&origin{fields: cc + "private\nA: b\n" + fields})
		if h, _ := c.ask("GET /", field); h["Cache-Control"] != nil && c.Cache.recent.Weight() != 0 {
			t.Error("a private response was stored")
		}
	})
}
