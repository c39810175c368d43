package telemetry

import (
	"strings"
	"testing"
)

func TestMaskQuery(t *testing.T) {
	for in, want := range map[string]string{
		"page=2&q=red+shoes&flag&token=":   "page=2&q=red+shoes&flag&token=",
		"API_Key=a&X-Amz-Signature=b&x=1":  "API_Key=REDACTED&X-Amz-Signature=REDACTED&x=1",
		"%74oken=a&b=%zz":                  "%74oken=REDACTED&b=REDACTED",
		"t=0123456789abcdef01234567":       "t=REDACTED",
		"MDEyMzQ1Njc4OWFiY2RlZg==":         "REDACTED",
		"a=1;pw=2&next=%2F%3Fkey%3D1":      "a=REDACTED&next=REDACTED",
		"k=a81Bc93kLm0Pq7Zx&u=bob:hunter":  "k=REDACTED&u=REDACTED",
		"n=4111-1111-1111-1111&mfa=123456": "n=REDACTED&mfa=REDACTED",
		"day=2026-01-31&id=12345678&v=v2":  "day=2026-01-31&id=12345678&v=v2",
	} {
		if got := maskQuery(in); got != want {
			t.Errorf("maskQuery(%q): got %q; want %q", in, got, want)
		}
	}
}

func TestMaskURLs(t *testing.T) {
	for in, want := range map[string]string{
		`Get "http://b/x?page=2&key=abc": refused`: `Get "http://b/x?page=2&key=REDACTED": refused`,
		"https://app/back?page=1#access_token=abc": "https://app/back?page=1#access_token=REDACTED",
		"</a?sig=abc>; rel=next":                   "</a?sig=REDACTED>; rel=next",
		"?1":                                       "?1",
	} {
		if got := maskURLs(in); got != want {
			t.Errorf("maskURLs(%q): got %q; want %q", in, got, want)
		}
	}
}

func FuzzMaskQuery(f *testing.F) {
	f.Add("a=1", "&b")
	f.Add(strings.Repeat("a=1&", 1000), "%")
	f.Fuzz(func(t *testing.T, before, after string) {
		const secret = "hunter2"
		got := maskQuery(before + "&password=" + secret + after)
		if len(got) > maxQuery+100 || strings.Contains(got, secret) && !strings.Contains(before+after, secret) {
			t.Errorf("got %d bytes: %q", len(got), got)
		}
	})
}
