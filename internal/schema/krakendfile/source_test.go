package krakendfile

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

func utf16Text(s string, mark, bigEndian bool) []byte {
	units := utf16.Encode([]rune(s))
	if mark {
		units = append([]uint16{0xfeff}, units...)
	}
	var out []byte
	for _, u := range units {
		if bigEndian {
			out = append(out, byte(u>>8), byte(u))
		} else {
			out = append(out, byte(u), byte(u>>8))
		}
	}
	return out
}

// Whatever editor saved a file, it means the same.
func TestSourceForms(t *testing.T) {
	const text = "{\n \"name\": \"caf\u00e9\",\n \"port\": 1\n}"
	want := map[string]any{"name": "caf\u00e9", "port": float64(1)}
	for _, c := range []struct {
		name, file string
		text       []byte
		line       int // of the port
	}{
		{"plain", "", []byte(text), 3},
		{"byte order mark", "", []byte("\xef\xbb\xbf" + text), 3},
		{"lines of Windows", "", []byte(strings.ReplaceAll(text, "\n", "\r\n")), 3},
		{"UTF-16", "", utf16Text(text, true, false), 3},
		{"UTF-16, big endian", "", utf16Text(text, true, true), 3},
		{"UTF-16 without a mark", "", utf16Text(text, false, false), 3},
		{"UTF-16, big endian, without a mark", "", utf16Text(text, false, true), 3},
		{"YAML by its text", "", []byte("# a comment\n\nname: caf\u00e9\nport: 1\n"), 4},
		{"YAML with a mark of its own", "", []byte("---\nname: caf\u00e9\nport: 1\n"), 3},
		{"YAML with quoted keys", "krakend.yml", []byte("\"name\": caf\u00e9\n\"port\": 1\n"), 2},
		{"TOML by its text", "", []byte("name = \"caf\u00e9\"\nport = 1\n"), 2},
		{"TOML by its name", "k.toml", []byte("\n\nname = \"caf\u00e9\"\nport = 1\n"), 4},
	} {
		s, err := NewSource(c.file, c.text)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var got map[string]any
		if err := json.Unmarshal(s.JSON, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v; want %v", c.name, got, err, want)
		}
		if line, _ := s.Place("/port"); line != c.line {
			t.Errorf("%s: the port is on line %d; want %d", c.name, line, c.line)
		}
	}
}

func TestBrokenSources(t *testing.T) {
	for _, c := range []struct{ name, file, text, want string }{
		{"YAML", "", "version: 3\nendpoints: x: heron\n", "parse: line 2"},
		{"two documents", "", "version: 3\n---\nversion: 3\n", "cannot be read as YAML"},
		{"no keys", "a.yaml", "- heron\n", "top-level keys"},
		{"TOML", "", "version = 3\nport = heron\n", "parse: line 2"},
		{"Latin 1", "", "{\n \"name\": \"caf\xe9\"}", "line 2, column 14: the bytes here are not valid UTF-8"},
	} {
		_, err := NewSource(c.file, []byte(c.text))
		var e *Error
		if !errors.As(err, &e) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "heron") {
			t.Errorf("%s: %v; want %q and no value", c.name, err, c.want)
		}
	}
}

// Check knows the name of a file, but a push does not. Both must read it alike.
func TestFormWithoutAName(t *testing.T) {
	for name, text := range map[string]string{
		"quoted.yaml":    "\"$schema\": https://a.example/s.json\nversion: 3\n",
		"quoted.toml":    "\"$schema\" = \"https://a.example/s.json\"\nversion = 3\n",
		"fenced.yaml":    "```yaml\nversion: 3\n```\n",
		"fenced.toml":    "```\nversion = 3\n```\n",
		"fenced.json":    "```json\n{}\n```\n",
		"no-break.yaml":  "version:\u00a03\n",
		"empty.toml":     "\n",
		"braceless.json": "\"version\": 3,\n\"port\": 80}",
	} {
		if got, want := form("", []byte(text)), form(name, []byte(text)); got != want {
			t.Errorf("%s: read as %s without its name, and as %s with it", name, got, want)
		}
	}
}
