package krakendfile

import (
	"strings"
	"testing"
)

func TestReferencesOfExamplesAreLeft(t *testing.T) {
	t.Setenv("HERE", "x")
	const examples = `"extra_config": {"@examples": [{"request": {"path": "/${env:MISSING}/$${env:HERE}"}}]}`
	got, err := Resolve([]byte(`{"endpoints": [{`+examples+`, "endpoint": "/${env:HERE}"}]}`), AllowList{Env: []string{"HERE"}})
	if want := `{"endpoints": [{` + examples + `, "endpoint": "/x"}]}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

func FuzzAddExample(f *testing.F) {
	for text, want := range map[string]string{
		`{"endpoints": [{"endpoint": "/a"}]}`:                                        `{"endpoints": [{"endpoint": "/a","extra_config": {"@examples": [{"n":1}]}}]}`,
		`{"endpoints": [{"extra_config": {}}]}`:                                      `{"endpoints": [{"extra_config": {"@examples": [{"n":1}]}}]}`,
		"{\"endpoints\": [{\"extra_config\": {\"@examples\": [\r\n\t\t{}\r\n\t]}}]}": "{\"endpoints\": [{\"extra_config\": {\"@examples\": [\r\n\t\t{},\r\n\t\t{\r\n\t\t\t\"n\": 1\r\n\t\t}\r\n\t]}}]}",
		"endpoints:\n  - endpoint: /a # mine\n":                                      "endpoints:\n  - endpoint: /a # mine\n    extra_config:\n      '@examples':\n        - n: 1\n",
		"endpoints:\r\n- backend:\r\n  - a: 1\r\n\r\n# b\r\n- {}\r\n":                "endpoints:\r\n- backend:\r\n  - a: 1\r\n  extra_config:\r\n    '@examples':\r\n      - n: 1\r\n\r\n# b\r\n- {}\r\n",
		"endpoints:\n- extra_config:\n    a: 1":                                      "endpoints:\n- extra_config:\n    a: 1\n    '@examples':\n      - n: 1",
		"endpoints:\n- extra_config:\n    '@examples':\n    - {}\n    a: 1\n":        "endpoints:\n- extra_config:\n    '@examples':\n    - {}\n    - n: 1\n    a: 1\n",
		"endpoints:\n- extra_config: &x\n    a: 1\n- extra_config: *x\n":             "",
		"[[endpoints]]\nendpoint = '/a'\n":                                           "",
		`{"endpoints": [{"extra_config": {"@examples": "text"}}]}`:                   "",
	} {
		if got, err := AddExample("", []byte(text), "/endpoints/0", []byte(`{"n":1}`)); string(got) != want || (err == nil) != (want != "") {
			f.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := AddExample("", []byte(text), "/endpoints/0", []byte(`{"marker":1}`)); err == nil && !strings.Contains(string(got), "marker") {
			t.Errorf("%q: got %q without the example", text, got)
		}
	})
}
