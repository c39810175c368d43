package krakendfile

import (
	"bytes"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Source is the text of a configuration as somebody wrote it: JSON, YAML or
// TOML, in UTF-8 or UTF-16. It is safe for concurrent use.
type Source struct {
	// JSON is the configuration as JSON. It is the text itself, byte for byte,
	// when that is JSON in UTF-8.
	JSON []byte

	// places are computed on demand, since a valid file does not need them.
	places func() places
	// rendered is set for the output of a template, which nobody sees.
	rendered bool
}

// NewSource decodes text. The extension of name selects the format, or else the text
// itself does. An error is an *Error. Broken JSON is reported later, by Read.
func NewSource(name string, text []byte) (*Source, error) {
	return newSource(name, text, MaxBytes)
}

// NewSourceToRun is NewSource for a gateway's own file, which may have been serving before its converted size had a limit.
func NewSourceToRun(name string, text []byte) (*Source, error) {
	return newSource(name, text, unlimited)
}

// unlimited is a limit of bytes whose sums do not overflow.
const unlimited = math.MaxInt / 4

func newSource(name string, text []byte, limit int) (*Source, error) {
	text, f := toUTF8(text)
	if f != nil {
		return nil, &Error{Faults: []api.Fault{*f}}
	}
	s := &Source{JSON: text}
	written := form(name, text)
	isConverted := written != formJSON // Read counts the values of JSON.
	if isConverted && limit != unlimited && hasTooManyValues(text, written) {
		return nil, &Error{Faults: []api.Fault{{Stage: StageParse, Message: errManyValues.Error()}}}
	}
	switch written {
	case formYAML:
		s.JSON, f = fromYAML(text, limit)
		s.places = sync.OnceValue(func() places { return yamlPlaces(text) })
	case formTOML:
		s.JSON, f = fromTOML(text, limit)
		s.places = sync.OnceValue(func() places { return tomlPlaces(text) })
	default: // whoever reads it says what is wrong
		s.places = sync.OnceValue(func() places { return jsonPlaces(text) })
	}
	if f != nil {
		return nil, &Error{Faults: []api.Fault{*f}}
	}
	return s, nil
}

// With returns the source with other values and the same line numbers.
func (s *Source) With(json []byte) *Source {
	return &Source{JSON: json, places: s.places, rendered: s.rendered}
}

// WithoutPlaces returns the source without line numbers, for rendered templates, whose
// lines would mislead.
func (s *Source) WithoutPlaces() *Source {
	return &Source{JSON: s.JSON, places: func() places { return places{} }, rendered: true}
}

// syntaxFault says why the JSON of s cannot be decoded.
func (s *Source) syntaxFault() api.Fault {
	f := CheckSyntax(s.JSON)
	if f == nil { // the syntax allows numbers of any size, but the decoder does not
		return api.Fault{Stage: StageParse, Message: "a number in the file is too large"}
	}
	if s.rendered {
		f.Line, f.Column = 0, 0
	}
	return *f
}

// Place returns the 1-based line and column of the value at a JSON pointer, or
// of its nearest known parent; 0 and 0 when there are none.
func (s *Source) Place(pointer string) (line, column int) {
	at := s.places().at
	for len(at) > 0 {
		if p, ok := at[pointer]; ok {
			return p.line, p.column
		}
		i := strings.LastIndexByte(pointer, '/')
		if i < 0 {
			break
		}
		pointer = pointer[:i]
	}
	return 0, 0
}

// toUTF8 returns text in UTF-8 without a byte order mark.
func toUTF8(text []byte) ([]byte, *api.Fault) {
	text = textfile.Decode(withUTF16Mark(text))
	if utf8.Valid(text) {
		return text, nil
	}
	for i := 0; i < len(text); {
		r, n := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && n == 1 {
			line, column := LineColumn(text, i)
			return nil, &api.Fault{Stage: StageParse, Line: line, Column: column, Message: "the bytes here are not valid UTF-8: save the file as UTF-8"}
		}
		i += n
	}
	return text, nil
}

// withUTF16Mark adds the byte order mark to UTF-16 that has none, which the manual allows. Each form
// begins with an ASCII character, so one of its first two bytes is zero.
func withUTF16Mark(text []byte) []byte {
	switch {
	case len(text) < 2 || (text[0] == 0) == (text[1] == 0):
		return text
	case text[0] == 0:
		return slices.Concat([]byte{0xfe, 0xff}, text)
	}
	return slices.Concat([]byte{0xff, 0xfe}, text)
}

// The forms of a text.
const (
	formJSON = "json"
	formYAML = "yaml"
	formTOML = "toml"
)

var (
	// tomlLine matches the first line of a TOML document: a table or an assignment.
	tomlLine = regexp.MustCompile(`^(\[+\s*[A-Za-z_]|[\w.'"$@-]+[\s\pZ]*=)`)
	// yamlLine matches the first line of a YAML document: a marker or a key. A quoted key
	// on a line that ends like JSON is more likely JSON without its first brace.
	yamlLine = regexp.MustCompile(`^(---|%|['\w$@.-]+\s*:([\s\pZ]|$)|"[^"]*"\s*:(\s.*[^,{\[])?$)`)
)

// form returns the format of a file. A push has no file name, so the text alone should
// lead to the same format as the extension, even if the text is broken.
func form(name string, text []byte) string {
	if len(bytes.TrimSpace(text)) == 0 {
		return formJSON
	}
	switch strings.ToLower(filepath.Ext(name)) {
	case ".json":
		return formJSON
	case ".yaml", ".yml":
		return formYAML
	case ".toml":
		return formTOML
	}
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		switch {
		case len(line) == 0 || line[0] == '#' || bytes.HasPrefix(line, []byte("```")):
			continue
		case tomlLine.Match(line):
			return formTOML
		case yamlLine.Match(line):
			return formYAML
		}
		return formJSON
	}
	return formJSON
}
