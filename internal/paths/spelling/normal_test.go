package spelling

import (
	"net/url"
	"path"
	"testing"
)

func FuzzNormal(f *testing.F) {
	for target, want := range map[string]string{
		"/%61dmin%2fa": "/admin/a", "//a/./b/../c/.": "/a/c/", "/a%3f%20%2561?%61//": "/a%3F%20%2561?%61//", "/..": "/", "/a%40b!": "/a@b!", "*": "*",
	} {
		f.Add(target)
		if Normal(target) != want {
			f.Errorf("Normal(%q): got %q; want %q", target, Normal(target), want)
		}
	}
	f.Fuzz(func(t *testing.T, target string) {
		Normal(target)
		if u, err := url.ParseRequestURI(target); err == nil {
			if served := Served(u); path.Clean(served.Path) != path.Clean(u.Path) || Served(served) != served {
				t.Errorf("%q is served as %q", target, served)
			}
		}
	})
}
