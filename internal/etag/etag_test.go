package etag

import "testing"

func TestATagSurvivesAProxyThatCompresses(t *testing.T) {
	for header, want := range map[string]bool{
		`"2"`: true, `W/"2"`: true, `"2-gzip"`: true, `"2-zstd"`: true, `"2-br"`: true, `W/"2-gzip"`: true, `"2-gzip-br"`: true,
		`"1-gzip", "2-gzip"`: true, `"12-gzip"`: false, `"2-1"`: false, `"gzip"`: false,
	} {
		if got := Matches(header, `"2"`); got != want {
			t.Errorf("Matches(%s, 2): got %v; want %v", header, got, want)
		}
	}
}
