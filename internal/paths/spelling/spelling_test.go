package spelling

import (
	"net/url"
	"strings"
	"testing"
)

func matches(pattern, path string) bool {
	var index Index[int]
	index.Add(Parse(pattern), 1)
	_, found := index.Find(path, func(int) bool { return true })
	return found
}

func TestFind(t *testing.T) {
	f := func(pattern string, want bool, paths ...string) {
		t.Helper()
		for _, path := range paths {
			if got := matches(pattern, path); got != want {
				t.Errorf("%s with %s: got %t; want %t", pattern, path, got, want)
			}
		}
	}
	f("/Admin/users/", true, "/admin/users", "//admin/./USERS/", "/admin%252fusers", `/admin\users`, "/admin;a%2Fb/users;c", "/admin/users%00.png",
		"/admin/users%3Fa/b", "/adm%C4%B1n/u%C5%BFers", "/%EF%BD%81dmin/users.%20", "/%u0061dmin/users.xml")
	f("/admin/users", false, "/", "/admin", "/admin/users/7", "/admin/users.js", "/adminusers", "/a/admin/users")
	f("/in/{n}/pdf", true, "/in/a%2Fb%2Fc/pdf", "/in/a%2Fpdf", "/in/%2F/pdf", "/in/;/pdf")
	f("/in/{n}", false, "/in", "/in/", "/in/a/b")
	f("/v{n}/{id}.json", true, "/V2/7.JSON;a")
	f("/v{n}/{id}.json", false, "/w2/7.json", "/v2/7.png")
	f("/vault/*", true, "/vault", "/Vault/a/b", "/vault%2Fa")
	f("/vault/*", false, "/vaults/a", "/vault.json")
	f("/", true, "/", "//", "/;a")
}

func TestCompare(t *testing.T) {
	f := func(p, q string, overlap, narrower bool) {
		t.Helper()
		if o, n := Parse(p).Compare(Parse(q)); o != overlap || n != narrower {
			t.Errorf("%s with %s: got %t, %t; want %t, %t", p, q, o, n, overlap, narrower)
		}
	}
	f("/users/me", "/users/{id}", true, true)
	f("/users/{id}/keys", "/users/{id}", true, true)
	f("/users/{id}", "/*", true, true)
	f("/users/{id}", "/users/*", true, false)
	f("/users/{id}", "/users/me", true, false)
	f("/{a}/b/c", "/a/{b}/{c}", true, false)
	f("/users/me", "/users", false, false)
	f("/users/me", "/orders/{id}", false, false)
	f("/users/me", "/users/{id}/keys", false, false)
}

// FuzzFind checks that a path matches the pattern that is made of its own text.
func FuzzFind(f *testing.F) {
	f.Add("/a%2Fb|c;d/%25%32%65/\\%c0%af")
	f.Fuzz(func(t *testing.T, target string) {
		u, err := url.ParseRequestURI(target)
		if err != nil || Climbs(u.Path) {
			return
		}
		path := Path(u)
		if decoded, err := url.PathUnescape(path); decoded != u.Path || err != nil {
			t.Fatalf("Path(%q) = %q, which decodes to %q, %v", target, path, decoded, err)
		}
		if !strings.Contains(fold(path), "{") && !matches(path, path) {
			t.Errorf("%q does not match itself", path)
		}
	})
}
