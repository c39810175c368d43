package spelling

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
)

func FuzzNormal(f *testing.F) {
	for target, want := range map[string]string{
		"/%61dmin%2fa": "/admin/a", "//a/./b/../c/.": "/a/c/", "/a%3f%20%2561?%61//": "/a%3F%20%2561?%61//", "/..": "/", "/a%40b!": "/a@b!", "*": "*",
	} {
		f.Add(target)
		if Normal(target, Kept{}) != want {
			f.Errorf("Normal(%q): got %q; want %q", target, Normal(target, Kept{}), want)
		}
	}
	f.Fuzz(func(t *testing.T, target string) {
		Normal(target, Kept{})
		u, err := url.ParseRequestURI(target)
		if err != nil {
			return
		}
		normal, readings := Normal(Path(u), Kept{}), Readings(Path(u), Kept{})
		if path.Clean(WithPath(u, normal).Path) != path.Clean(u.Path) || Normal(normal, Kept{}) != normal {
			t.Errorf("%q is served as %q", target, normal)
		}
		written := readings[len(readings)-1]
		if readings[0] != normal || WithPath(u, written).Path != u.Path || strings.Count(written, "/") != strings.Count(Path(u), "/") {
			t.Errorf("%q has the readings %q", target, readings)
		}
	})
}

func TestReadings(t *testing.T) {
	f := func(target string, known Kept, want ...string) {
		t.Helper()
		if got := Readings(target, known); !slices.Equal(got, want) {
			t.Errorf("Readings(%q, %+v): got %q; want %q", target, known, got, want)
		}
	}
	f("/%61/b?//", Kept{}, "/a/b?//")
	f("/a//b%2fc", Kept{}, "/a/b/c", "/a/b%2Fc", "/a//b/c", "/a//b%2Fc")
	f("/a//b%2fc", Kept{EscapedSlashes: true}, "/a/b%2Fc", "/a//b%2Fc")
	f("/a//b%2fc", Kept{EscapedSlashes: true, EmptySegments: true}, "/a//b%2Fc")
	f("/a/%2e/b", Kept{EmptySegments: true}, "/a/b", "/a/./b")
}
