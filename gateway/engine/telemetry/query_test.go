package telemetry

import (
	"strings"
	"testing"
)

func TestMaskQuery(t *testing.T) {
	for in, want := range map[string]string{
		"page=2&q=red+shoes&flag&token=":  "page=2&q=red+shoes&flag&token=",
		"API_Key=a&X-Amz-Signature=b&x=1": "API_Key=REDACTED&X-Amz-Signature=REDACTED&x=1",
		"%74oken=a&b=%zz":                 "%74oken=REDACTED&b=REDACTED",
		"t=0123456789abcdef01234567":      "t=REDACTED",
		"MDEyMzQ1Njc4OWFiY2RlZg==":        "REDACTED",
		"a=1;pw=2&next=%2F%3Fkey%3D1":     "a=REDACTED&next=REDACTED",
	} {
		if got := maskQuery(in); got != want {
			t.Errorf("maskQuery(%q): got %q; want %q", in, got, want)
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
