package telemetry

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestMaskError(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got := maskError(text); got != want {
			t.Errorf("maskError(%q):\ngot  %q\nwant %q", text, got, want)
		}
	}
	for _, harmless := range []string{
		`Get "http://orders-v2.shop.svc.cluster.local:8080/orders/7?page=2": dial tcp 10.0.0.7:8080: connect: connection refused`,
		"attempt to index a non-table object(nil) with key 'net' (post-script:L1)",
		"wait for an access token: context deadline exceeded",
		"request aborted by evaluator #0",
	} {
		f(harmless, harmless)
	}
	f(`Get "http://ada:p@ss@orders/7?api_key=abc&page=2": EOF`, `Get "http://REDACTED@orders/7?api_key=REDACTED&page=2": EOF`)
	f("dial amqp://guest:guest@broker:5672/", "dial amqp://REDACTED@broker:5672/")
	f("bad header: Bearer abc.def, try again", "bad header: Bearer REDACTED, try again")
	f("rejected eyJhbGciOiJIUzI1NiJ9.e30.c2ln-_x here", "rejected REDACTED here")
	f(`Response: {"client_secret": "hunter2", "error": "invalid_client"}`, `Response: {"client_secret": "REDACTED", "error": "invalid_client"}`)
	f("login with Password='hunter2' failed", "login with Password='REDACTED' failed")
	f("no account for sk_live_4eC39HqLyjWDarjtT1", "no account for REDACTED")
	f("two\nlines\x1b[0m", "two lines [0m")
	f(strings.Repeat("a ", 250)+"http://ada:hunter2@orders", strings.Repeat("a ", 249)+"a…")
}

func FuzzMaskError(f *testing.F) {
	f.Add("Get \"http://a:b@c/?token=d\": \xff\n")
	f.Add(strings.Repeat("key=é ", 200))
	f.Fuzz(func(t *testing.T, text string) {
		got := maskError(text)
		if len(got) > maxErrorText+len("…") || !utf8.ValidString(got) || strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("maskError(%q): got %q; want a short line of valid text", text, got)
		}
	})
}
