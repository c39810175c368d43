package wildcard

import (
	"net/url"
	"path"
	"strings"
	"testing"
)

// forward returns the path that a backend at /base gets for a target under /v1/*.
func forward(target string) (string, bool) {
	u, err := url.ParseRequestURI(target)
	if err != nil || !strings.HasPrefix(u.Path, "/v1/") {
		return "", false
	}
	rest, err := Rest(u, strings.TrimPrefix(u.Path, "/v1"))
	if err != nil {
		return "", false
	}
	backend := &url.URL{Path: "/base/"}
	Append(backend, rest)
	return backend.RequestURI(), true
}

var forwarded = map[string]string{
	"/v1/":               "/base/",
	"/v1/a/b/":           "/base/a/b/",
	"/v1//a":             "/base//a",
	"/v1/a%2Fb":          "/base/a%2Fb",
	"/%761%2fa%20b":      "/base/a%20b",
	"/v1/a%3Fb%23c":      "/base/a%3Fb%23c",
	"/v1/100%25":         "/base/100%25",
	"/v1/%C3%A4/%E4":     "/base/%C3%A4/%E4",
	"/v1/a..b/..c/d../.": "/base/a..b/..c/d../.",
	"/v1/a;b=..":         "/base/a;b=..",
	"/v1/{id}":           "/base/%7Bid%7D",
}

var refused = []string{
	"..", "../x", "a/../../x", "%2e%2e/x", ".%2E/x", "..%2fx", "a%2f..%2f..%2fx", "%252e%252e/x", "%25252e%25252e%25252fx",
	"%25%32%65%25%32%65/x", "%2525252525252e%2525252525252e/x", "..%5cx", "a%5c..%5c..%5cx", "..;/x", "..;a=b/x", "..%3b/x", "..%00/x",
	"..%3f/x", "..%23/x", "..%20/x", ".%09./x", "%c0%ae%c0%ae/x", "..%c0%afx", "%e0%80%ae./x", "%25u002e%25U002E/x",
	"%ef%bc%8e%ef%bc%8e/x", "%e2%80%a5/x", "..%ef%bc%8fx", "100%25/%252e%252e/x",
}

func TestRest(t *testing.T) {
	for target, want := range forwarded {
		if got, _ := forward(target); got != want {
			t.Errorf("%s: got %q; want %q", target, got, want)
		}
	}
	for _, rest := range refused {
		u, err := url.ParseRequestURI("/v1/" + rest)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Rest(u, strings.TrimPrefix(u.Path, "/v1")); err == nil {
			t.Errorf("%s: got %q; want an error", rest, got)
		}
	}
}

func TestRestOfACleanedPath(t *testing.T) {
	if got, err := Rest(&url.URL{Path: "/v1/a b//c"}, "/a b/c"); got != "/a%20b/c" || err != nil {
		t.Errorf("got %q, %v; want /a%%20b/c", got, err)
	}
}

// FuzzRest checks that a backend stays in its prefix however often it decodes.
func FuzzRest(f *testing.F) {
	for target := range forwarded {
		f.Add(target)
	}
	for _, rest := range refused {
		f.Add("/v1/" + rest)
	}
	f.Fuzz(func(t *testing.T, target string) {
		got, ok := forward(target)
		for ok {
			if clean := path.Clean(strings.ReplaceAll(got, `\`, "/")); clean != "/base" && !strings.HasPrefix(clean, "/base/") {
				t.Fatalf("%q leads to %q", target, clean)
			}
			decoded, err := url.PathUnescape(got)
			got, ok = decoded, err == nil && decoded != got
		}
	})
}
