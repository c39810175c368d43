package urlpattern

import (
	"net/url"
	"slices"
	"strings"
	"testing"
)

const fails = "the call fails"

// target builds a call in which the placeholders V, JWT.v and Resp0_v have the value, and JWT.sub is u1.
func target(pattern string, o Options, text string, decoded any, query string) string {
	v := Values{Params: map[string]string{"JWT.sub": "u1"}}
	v.Query, _ = url.ParseQuery(query)
	for _, key := range []string{"V", "JWT.v", "Resp0_v"} {
		if decoded != missing {
			v.Params[key] = text
			v.Types = v.Types.With(key, text, decoded)
		}
	}
	pattern = strings.NewReplacer("{", "{{.", "}", "}}").Replace(pattern)
	call, err := NewBuilder(Parse(pattern), o).Build(v)
	if err != nil || call.Unfilled != nil {
		return fails
	}
	u, err := call.URL("http://backend")
	if err != nil {
		return fails
	}
	return u.RequestURI()
}

// TestKindsOfValues follows the table in docs/reference/calls.md.
func TestKindsOfValues(t *testing.T) {
	allOptional := Options{Optional: []string{"resp0_v", "JWT.v"}}
	for _, c := range []struct {
		text                  string
		decoded               any
		path, query, optional string
	}{
		{"", missing, fails, fails, "/"},
		{"<nil>", nil, fails, fails, "/"},
		{"", "", fails, fails, "/?q="},
		{"", []any{}, fails, fails, "/?q="},
		{",", []any{"", ""}, fails, fails, "/?q="},
		{" ", " ", fails, "/?q=%20", "/?q=%20"},
		{"null", "null", "/a/null", "/?q=null", "/?q=null"},
		{"a&b", "a&b", "/a/a&b", "/?q=a%26b", "/?q=a%26b"},
		{"0", 0.0, "/a/0", "/?q=0", "/?q=0"},
		{"1,b", []any{1.0, "b"}, "/a/1,b", "/?q=1,b", "/?q=1,b"},
		{"1,<nil>", []any{1.0, nil}, fails, fails, fails},
		{"map[]", map[string]any{}, fails, fails, fails},
	} {
		f := func(pattern string, o Options, want string) {
			t.Helper()
			if got := target(pattern, o, c.text, c.decoded, ""); got != want {
				t.Errorf("%s with %#v and %+v: got %s; want %s", pattern, c.decoded, o, got, want)
			}
		}
		f("/a/{Resp0_v}", allOptional, c.path)
		f("/a/{JWT.v}", allOptional, c.path)
		f("/?q={JWT.v}", Options{}, c.query)
		if leftOut := c.optional == "/"; leftOut {
			f("/?q={JWT.v}", allOptional, fails)
		} else {
			f("/?q={JWT.v}", allOptional, c.optional)
		}
		f("/?q={Resp0_v}", Options{}, c.query)
		f("/?q={Resp0_v}", allOptional, c.optional)
	}
}

func TestReservedNames(t *testing.T) {
	f := func(pattern string, o Options, value, query, want string) {
		t.Helper()
		if got := target(pattern, o, value, value, query); got != want {
			t.Errorf("%s with %q and ?%s: got %s; want %s", pattern, value, query, got, want)
		}
	}
	for _, name := range []string{"user_id", "USER_ID", "userId", "user.id", "user+id", "user[id", "+user_id", "user_id[]", "user_id[$ne]", "[user_id]", "user_id%00x", "%2575ser_id"} {
		f("/?user_id={JWT.sub}", Options{}, "", name+"=2", fails)
		f("/?user_id={JWT.sub}&{V}", Options{}, "a=1&"+name+"=2", "", fails)
	}
	f("/?user_id={JWT.sub}&{V}", Options{}, "a=1&user_id=u1", "user_id=u1&user=a&user_ids=b", "/?user_id=u1&a=1&user=a&user_ids=b")
	f("/?owner={JWT.sub}", Options{}, "", "owner=u1&owner=u2", fails)
	f("/?owner={JWT.sub}", Options{}, "", "owner[$ne]=u1", fails)
	f("/?user_id={JWT.sub}", Options{}, "", "user_id=&userId=u1&USER_ID&user_id[]=u1&a=", "/?user_id=u1&a=")
	f("/?user_id={JWT.sub}&{V}", Options{}, "userId=u1&user_id=&a=1", "", "/?user_id=u1&a=1")
	f("/?user_id={JWT.sub}", Options{}, "", "userId=&userId=u2", fails)
	f("/?f[owner]={JWT.sub}", Options{}, "", "f=u1", fails)
	f("/api{Resp0_v}", Options{}, "/a?page_size=1", "pageSize=1&page_size=", "/api/a?page_size=1")
	f("/?f=o:{JWT.sub}", Options{Repeatable: []string{"f"}}, "", "f=old", "/?f=o:u1&f=old")
	f("/?f[owner]={JWT.sub}", Options{}, "", "f=1", fails)
	f("/?f[owner]={JWT.sub}", Options{}, "", "f.owner=2", fails)
	f("/?f[owner]={JWT.sub}", Options{}, "", "f[state]=3", "/?f[owner]=u1&f%5Bstate%5D=3")
	f("/?a=1;owner={JWT.sub}", Options{}, "", "owner=2", fails)
	f("/?{V}=2&owner={JWT.sub}", Options{}, "owner", "", fails)
	f("/?owner={JWT.sub}&{Resp0_v}", Options{}, "owner=2&page=3", "page=4", fails)
	f("/api{Resp0_v}", Options{}, "/a?owner=1", "owner=2", fails)
	f("/?owner={Resp0_none}", Options{Optional: []string{"resp0_none"}}, "", "owner=2", fails)
	f("/?f={JWT.sub}:{Resp0_none}", Options{Optional: []string{"resp0_none"}}, "", "", "/?f=u1:")
	f("/?tag={Resp0_v}", Options{Repeatable: []string{"tag"}}, "a", "tag=b", "/?tag=a&tag=b")
	f("/?k=1&id={V}", Options{}, "1", "id=2&k=2", "/?k=1&id=1&id=2&k=2")
	f("/?id={V}", Options{JudgedParameters: true}, "1", "id=2", fails)
}

func TestValuesStayInTheirPlace(t *testing.T) {
	f := func(pattern string, o Options, value, want string) {
		t.Helper()
		if got := target(pattern, o, value, value, ""); got != want {
			t.Errorf("%s with %q: got %s; want %s", pattern, value, got, want)
		}
	}
	f("/a/{V}", Options{}, "b?c", "/a/b?c")
	f("/a/{V}", Options{ConfineParameters: true}, "b?c", "/a/b%3Fc")
	f("/{V}/{JWT.sub}", Options{}, "b#", "/b%23/u1")
	f("/{JWT.sub}/{V}", Options{}, "..", fails)
	f("/a/{Resp0_v}", Options{}, "%2F;x", fails)
	f("/a{Resp0_v}", Options{}, "", fails)
	f("/a{Resp0_v}", Options{AsPath: []string{"resp0_v"}}, "", "/a")
	f("/a/{Resp0_v}", Options{AsPath: []string{"resp0_v"}}, "", fails)
}

// FuzzParse checks that the parser loses no text, and that every pattern can be filled in.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"", "/{{.V}}", "/a{{.Resp0_v}}?{{.V}}={{.JWT.v}}&&b#{{.V}}", "{{.}}{{.a?b}}", "/{{.Resp99999999999999999999_v}}"} {
		f.Add(seed, "a=b&c")
	}
	f.Fuzz(func(t *testing.T, text, value string) {
		p := Parse(text)
		b := NewBuilder(p, Options{})
		sent, _, _ := strings.Cut(text, "#")
		if call, err := b.Build(Values{}); (err != nil || call.Target != sent) && !b.variableNames {
			t.Errorf("%q without values: got %q, %v; want the pattern", text, call.Target, err)
		}
		v := Values{Params: map[string]string{}, Query: url.Values{value: {"1"}}}
		for _, placeholder := range p.Placeholders {
			v.Params[placeholder.Key] = value
		}
		if call, _ := b.Build(v); strings.ContainsAny(value, "abc") && !isBlank(value) && call.Unfilled != nil {
			t.Errorf("%q with %q: got %v; want it filled in", text, value, call.Unfilled)
		}
	})
}

// FuzzClaimArrives checks that no other value can remove or repeat a claim.
func FuzzClaimArrives(f *testing.F) {
	f.Add("a", "owner=u1")
	f.Add("owner", "owner=u2")
	f.Add("a#?&owner=u2", "%6Fwner")
	f.Fuzz(func(t *testing.T, value, query string) {
		got := target("/a/{V}/{JWT.sub}?{V}&owner={JWT.sub}&x={V}&{V}=1&{Resp0_v}", Options{}, value, value, query)
		if got == fails {
			return
		}
		u, err := url.Parse(got)
		if err != nil || !strings.HasSuffix(u.Path, "/u1") || !slices.Equal(u.Query()["owner"], []string{"u1"}) {
			t.Errorf("%q and ?%s: got %s", value, query, got)
		}
	})
}
