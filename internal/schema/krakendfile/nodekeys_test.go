package krakendfile

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

func TestMerge(t *testing.T) {
	cases := []struct {
		name, own, revision, want string
		overridden                []string
	}{
		{"nothing of the node's", `{}`, `{"version": 3}`, `{"version": 3}`, nil},
		{"own port wins", `{"port": 9000}`, `{"version": 3, "port": 8000}`, `{"version": 3, "port": 9000}`, []string{"port"}},
		{"same port", `{"port": 9000}`, `{"port": 9000.0}`, `{"port": 9000}`, nil},
		{"revision sets a port, the node none", `{}`, `{"port": 8000}`, `{}`, []string{"port"}},
		{"the default is no difference", `{}`, `{"port": 8080, "listen_ip": ""}`, `{}`, nil},
		{"own only", `{"listen_ip": "127.0.0.1"}`, `{}`, `{"listen_ip": "127.0.0.1"}`, nil},
		{"other case", `{"port": 9000}`, `{"Port": 1, "PORT": 2, "port": 3}`, `{"port": 9000}`, []string{"port"}},
		{"tls and plugin", `{"tls": {"public_key": "a"}}`, `{"tls": {"public_key": "b"}, "plugin": {"folder": "/x"}}`, `{"tls": {"public_key": "a"}}`, []string{"plugin", "tls"}},
		{"cluster block goes in", `{"extra_config": {"@cluster": {"manager": "m"}, "router": {}}}`, `{"extra_config": {"proxy": {}}}`,
			`{"extra_config": {"@cluster": {"manager": "m"}, "proxy": {}}}`, nil},
		{"cluster block without extra_config", `{"extra_config": {"@cluster": 1}}`, `{}`, `{"extra_config": {"@cluster": 1}}`, nil},
		{"cluster block replaced", `{"extra_config": {"@cluster": 1}}`, `{"Extra_Config": {"@cluster": 2}}`, `{"extra_config": {"@cluster": 1}}`, []string{"extra_config.@cluster"}},
		{"cluster block removed", `{}`, `{"extra_config": {"@cluster": 2, "a": 1}}`, `{"extra_config": {"a": 1}}`, []string{"extra_config.@cluster"}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			got, overridden, err := Merge([]byte(c.own), []byte(c.revision))
			if err != nil {
				t.Fatal(err)
			}
			sameJSON(t, string(got), c.want)
			if !slices.Equal(overridden, c.overridden) {
				t.Errorf("overridden: %q; want %q", overridden, c.overridden)
			}
		})
	}
	rev := []byte(`{ "version" : 3 }`)
	if got, _, err := Merge(nil, rev); err != nil || string(got) != string(rev) {
		t.Errorf("Merge(nil, %s): %s, %v; want the same bytes", rev, got, err)
	}
	for _, bad := range [][2]string{{`{`, `{}`}, {`{}`, `[]`}, {`{"extra_config": 1}`, `{}`}, {`{}`, `{"extra_config": "x"}`}} {
		if _, _, err := Merge([]byte(bad[0]), []byte(bad[1])); err == nil {
			t.Errorf("Merge(%s, %s): no error", bad[0], bad[1])
		}
	}
}

// TestMergeKeepsLines, so that what a node says of a revision points into it.
func TestMergeKeepsLines(t *testing.T) {
	revision := `{
  "version": 3,
  "port": 8000, "name": "a",
  "tls": {
    "public_key": "x"
  },
  "extra_config": {
    "@cluster": {
      "manager": "m"
    },
    "router": {}
  },
  "endpoints": []
}`
	merged, _, err := Merge([]byte(`{"listen_ip": "::1", "extra_config": {"@cluster": {"manager": "n", "name": "b"}}}`), []byte(revision))
	if err != nil {
		t.Fatal(err)
	}
	sameJSON(t, string(merged), `{"version": 3, "name": "a", "listen_ip": "::1", "extra_config": {"@cluster": {"manager": "n", "name": "b"}, "router": {}}, "endpoints": []}`)
	before, after := mustSource(t, revision), mustSource(t, string(merged))
	for _, at := range []string{"/version", "/extra_config/router", "/endpoints"} {
		l, c := before.Place(at)
		if line, column := after.Place(at); line != l || column != c {
			t.Errorf("%s is at %d:%d; want %d:%d in\n%s", at, line, column, l, c, merged)
		}
	}
}

func FuzzMerge(f *testing.F) {
	f.Add([]byte(`{"port": 1, "extra_config": {"@cluster": {}}}`), []byte(`{"Port": 2, "extra_config": null}`))
	f.Fuzz(func(t *testing.T, own, revision []byte) {
		got, _, err := Merge(own, revision)
		if err != nil {
			return
		}
		if !json.Valid(got) {
			t.Fatalf("Merge(%q, %q): %q is no JSON", own, revision, got)
		}
		again, overridden, err := Merge(own, got)
		if err != nil || len(overridden) != 0 {
			t.Fatalf("Merge(%q) of its own result %q: %q, %v, %v; want nothing overridden", own, got, again, overridden, err)
		}
	})
}

// sameJSON compares two documents by what they hold.
func sameJSON(t *testing.T, got, want string) {
	t.Helper()
	var g, w any
	if err := json.Unmarshal([]byte(got), &g); err != nil {
		t.Fatalf("%q is no JSON: %v", got, err)
	}
	if err := json.Unmarshal([]byte(want), &w); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(g, w) {
		t.Errorf("got %s; want %s", got, want)
	}
}
