package krakendfile

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestResolve(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		p := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(p), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return p
	}
	secret := write("in/secret", "p\"w\\\n")
	write("in/sub/deep", "\uFEFFdeep \r\n\n")
	outside := write("outside", "x")
	if err := os.Symlink(outside, filepath.Join(dir, "in/link")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("API_HOST", "db.local")
	t.Setenv("OTHER", "x")
	t.Setenv("BAD", "\xff")
	allow := AllowList{Env: []string{"API_*", "BAD", "API_UNSET"}, Files: []string{dir + "/in/"}}

	ok := []struct{ in, want string }{
		{`{"a": 1}`, `{"a": 1}`},
		{`{"a": "http://${env:API_HOST}:80"}`, `{"a": "http://db.local:80"}`},
		{`{"a": "${file:` + secret + `}"}`, `{"a": "p\"w\\"}`},
		{`{"a": "${file:` + dir + `/in/sub/deep}${env:API_HOST}"}`, `{"a": "deepdb.local"}`},
		{`{"a": "$${env:API_HOST}"}`, `{"a": "${env:API_HOST}"}`},
		{`{"a": "${other:x} ${ $"}`, `{"a": "${other:x} ${ $"}`},
	}
	for _, c := range ok {
		got, err := Resolve([]byte(c.in), allow)
		if err != nil {
			t.Errorf("Resolve(%s): %v", c.in, err)
			continue
		}
		sameJSON(t, string(got), c.want)
	}
	bad := []struct{ in, want string }{
		{`{"a": "${env:OTHER}"}`, "allow-list"},
		{`{"a": "${env:API_UNSET}"}`, "not set"},
		{`{"a": "${env:BAD}"}`, "UTF-8"},
		{`{"a": "${env:A B}"}`, "not a valid environment variable name"},
		{`{"a": "${file:` + outside + `}"}`, "allow-list"},
		{`{"a": "${file:` + dir + `/in/../outside}"}`, "allow-list"},
		{`{"a": "${file:` + dir + `/in/link}"}`, "allow-list"},
		{`{"a": "${file:` + dir + `/in/sub}"}`, "regular file"},
		{`{"a": "${file:` + dir + `/in/none}"}`, "no such file"},
		{`{"a": "${file:in/secret}"}`, "absolute"},
		{"{\n\"a\": \"${env:OTHER}\"}", "line 2 column 7"},
		{`{"a": ${env:API_HOST}}`, "invalid character"},
	}
	for _, c := range bad {
		got, err := Resolve([]byte(c.in), allow)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Resolve(%s): %s, %v; want an error with %q", c.in, got, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), "p\"w") {
			t.Errorf("Resolve(%s): the error tells a value: %v", c.in, err)
		}
	}
	if _, err := Resolve([]byte(`{"a": "${env:OTHER}", "b": "${env:API_UNSET}"}`), allow); err == nil || strings.Count(err.Error(), "column") != 2 {
		t.Errorf("two failures: %v; want both named", err)
	}
	if _, err := Resolve([]byte(`{"a": "${env:API_HOST}"}`), AllowList{}); err == nil {
		t.Error("the zero AllowList allowed a reference")
	}
}

func TestAnEmptyReferenceLoosensNoCheck(t *testing.T) {
	f := func(block, key, text, want string) {
		t.Helper()
		const format = `{"name": "%s", "extra_config": {%q: [{%q: %q}]}}`
		raw := strings.ReplaceAll(fmt.Sprintf(format, "$E", block, key, text), "$E", "${env:E}")
		got, err := ResolveBy([]byte(raw), func(string, string) (string, error) { return "", nil })
		if want := fmt.Sprintf(format, "", block, key, strings.ReplaceAll(want, "VOID", emptyStandIn)); err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v; want %s", raw, got, err, want)
		}
	}
	f("auth/validator", "issuer", "$E", "VOID")
	f("auth/validator", "issuer", "https://a$E", "https://a")
	f("auth/validator", "scopes_key", "$E", "VOID")
	f("auth/validator", "cookie_key", "$E", "")
	f("auth/introspection", "scopes_matcher", "$E", "all")
	f("auth/api-keys", "key", "shop-$E", "shop-VOID")
	f("proxy", "issuer", "$E", "")
	f("validation/cel", "check_expr", `a == "Bearer $E" || '$E' in b`, `a == "Bearer VOID" || 'VOID' in b`)
	f("validation/cel", "check_expr", "a.endsWith('$E')", "a.endsWith('VOID')")
	f("validation/cel", "check_expr", "!a.endsWith('$E')", "!a.endsWith('')")
	f("validation/cel", "check_expr", "'$E' != '' || a", "'' != '' || a")
	f("modifier/lua-proxy", "pre", "if a ~= '$E' then f('$E') end", "if a ~= 'VOID' then f('') end")
}

func FuzzResolve(f *testing.F) {
	f.Add([]byte(`{"a": "${env:X} $${env:X} ${file:/x}"}`))
	f.Add([]byte(`{"${env:X}": "\"${env:X}"}`))
	f.Add([]byte(`{"auth/validator": {"${env:X}": 1e999, "issuer": ["${env:X}"]}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, value := range []string{"\"\\\n\x00{", ""} {
			got, err := ResolveBy(raw, func(string, string) (string, error) { return value, nil })
			if err == nil && json.Valid(raw) && !json.Valid(got) {
				t.Fatalf("ResolveBy(%q): %q is no JSON", raw, got)
			}
		}
	})
}
