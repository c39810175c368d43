package quota

import (
	"testing"
)

func TestSkips(t *testing.T) {
	f := func(entry, route string, want bool) {
		t.Helper()
		if got := skips(entry, route); got != want {
			t.Errorf("skips(%q, %q): got %v; want %v", entry, route, got, want)
		}
	}
	f("/a", "/a", true)
	f("/a/", "/a/b/c", true)
	f("/a/7", "/a/:id", true)
	f("/a/b/c", "/a/*rest", true)
	f("/a", "/a/b", false)
	f("/a/", "/a", false)
	f("/ab", "/a", false)
	f("", "/", false)
}
