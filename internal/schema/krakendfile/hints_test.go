package krakendfile

import (
	"strings"
	"testing"
)

func TestSyntaxErrorsNameTheirCause(t *testing.T) {
	f := func(name, text, want string) {
		t.Helper()
		s, err := NewSource(name, []byte(text))
		if err == nil {
			err = &Error{Faults: Read(s, ToCheck).Faults}
		}
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%s with %q: got %q; want %q", name, text, err, want)
		}
	}
	f("a.json", "{\"version\": 3,\r\n}", "remove the comma")
	f("a.json", "{\"version\": 3\r\n\"port\": 80}", "comma is missing")
	f("a.json", `{"endpoints": [{} {}]}`, "comma is missing")
	f("a.json", "{\"version\": 3 // three\n}", "no comments")
	f("a.json", "{\n“version”: 3}", "typographic quotes")
	f("a.json", "```json\n{}\n```", "Markdown fence")
	f("a.yaml", "```yaml\nversion: 3\n```", "Markdown fence")
	f("a.yaml", "version: 3\nendpoints:\n\t- endpoint: /a\n", "not tabs")
	f("a.yaml", "\n", "is empty")
	f("a.toml", "version =\u00a03\n", "no-break space")
}

func TestMissingColonIsNotCalledAComma(t *testing.T) {
	if f := CheckSyntax([]byte(`{"name" "shop"}`)); f == nil || strings.Contains(f.Message, "comma") {
		t.Errorf("got %v; want a fault that names no comma", f)
	}
}
