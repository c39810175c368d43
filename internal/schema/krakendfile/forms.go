package krakendfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/yamlsize"
)

// fromYAML converts a document of YAML to at most about limit bytes.
func fromYAML(text []byte, limit int) ([]byte, *api.Fault) {
	return convert("YAML", text, limit, func() (any, error) {
		d := yaml.NewDecoder(bytes.NewReader(text))
		var root yaml.Node
		var doc, next any
		if err := d.Decode(&root); err != nil {
			return nil, err
		}
		if yamlsize.Exceeds(&root, limit) {
			return nil, errTooLarge
		}
		keepDates(&root, false)
		if err := root.Decode(&doc); err != nil {
			return nil, err
		}
		if err := d.Decode(&next); !errors.Is(err, io.EOF) {
			return nil, errors.New("the file has a second document; it must contain only one configuration")
		}
		return doc, nil
	})
}

// keepDates leaves the unquoted dates of examples as they are written, because they are compared with text.
func keepDates(n *yaml.Node, inExamples bool) {
	if inExamples && n.Tag == "!!timestamp" {
		n.Tag = "!!str"
	}
	for i, inner := range n.Content {
		keepDates(inner, inExamples || n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value == Examples)
	}
}

// fromTOML converts a document of TOML to at most about limit bytes.
func fromTOML(text []byte, limit int) ([]byte, *api.Fault) {
	return convert("TOML", text, limit, func() (any, error) {
		if tomlNestsDeeper(text, maxDecodedNesting) {
			return nil, errTooDeep
		}
		t, err := toml.LoadBytes(text)
		if err != nil {
			return nil, err
		}
		return t.ToMap(), nil
	})
}

// parserPlace is where a parser says that its error is: "line 3: " or "(3, 5): ".
var parserPlace = regexp.MustCompile(`(?:line (\d+)|\((\d+), (\d+)\)): `)

// convert guards against parsers that panic on outside bytes.
func convert(form string, text []byte, limit int, parse func() (any, error)) (out []byte, f *api.Fault) {
	fault := func(err error) *api.Fault {
		if errors.Is(err, errTooLarge) || errors.Is(err, errTooDeep) {
			return &api.Fault{Stage: StageParse, Message: err.Error()}
		}
		f := &api.Fault{Stage: StageParse, Message: "this cannot be read as " + form, Detail: "this cannot be read as " + form + ": " + err.Error()}
		if m := parserPlace.FindStringSubmatch(err.Error()); m != nil {
			f.Line, _ = strconv.Atoi(m[1] + m[2])
			f.Column, _ = strconv.Atoi(m[3])
			f.Column = max(f.Column, 1)
		}
		cause := hint(strings.ToLower(form), text, f.Line)
		f.Message += cause
		f.Detail += cause
		return f
	}
	defer func() {
		if r := recover(); r != nil {
			out, f = nil, fault(fmt.Errorf("%v", r))
		}
	}()
	doc, err := parse()
	if err != nil {
		return nil, fault(err)
	}
	doc = clean(doc)
	if _, ok := doc.(map[string]any); !ok {
		return nil, &api.Fault{Stage: StageParse, Line: 1, Column: 1, Message: "a configuration must have top-level keys, such as version and endpoints"}
	}
	if indentedBytes(doc, 0) > limit {
		return nil, fault(errTooLarge)
	}
	if out, err = json.MarshalIndent(doc, "", "  "); err != nil {
		return nil, fault(err)
	}
	return out, nil
}

// clean makes what a parser returns fit for JSON.
func clean(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for k, e := range v {
			v[k] = clean(e)
		}
		return v
	case map[any]any:
		m := make(map[string]any, len(v))
		for k, e := range v {
			m[fmt.Sprint(k)] = clean(e)
		}
		return m
	case []any:
		for i, e := range v {
			v[i] = clean(e)
		}
		return v
	case []map[string]any: // TOML's arrays of tables
		list := make([]any, len(v))
		for i, e := range v {
			list[i] = clean(e)
		}
		return list
	}
	return v
}

// places says where in a text each value stands, by its JSON pointer.
type places struct {
	at map[string]place
	// twice are the keys that stand twice in one object of JSON.
	twice []doubled
}

type place struct{ line, column int }

type doubled struct {
	pointer string
	place
}

// jsonPlaces walks text, which must be valid JSON.
func jsonPlaces(text []byte) places {
	w := jsonWalk{text: text, dec: json.NewDecoder(bytes.NewReader(text)), places: places{at: map[string]place{}}, last: place{1, 1}}
	w.dec.UseNumber()
	w.value("")
	return w.places
}

type jsonWalk struct {
	places
	text []byte
	dec  *json.Decoder
	// last is the place of the byte at offset. Both go forward only, so that a
	// file of one line takes no longer than others.
	last   place
	offset int
	// depth counts the values that have begun and not ended.
	depth int
	// visit, unless nil, gets each value when it has ended.
	visit func(pointer string, s span)
}

// next is the place of the next value or key.
func (w *jsonWalk) next() place {
	to := int(w.dec.InputOffset())
	for to < len(w.text) && strings.IndexByte(" \t\r\n:,", w.text[to]) >= 0 {
		to++
	}
	for _, r := range string(w.text[w.offset:to]) {
		w.last.column++
		if r == '\n' {
			w.last = place{w.last.line + 1, 1}
		}
	}
	w.offset = to
	return w.last
}

func (w *jsonWalk) value(pointer string) {
	w.at[pointer] = w.next()
	start := w.offset
	if w.visit != nil {
		defer func() { w.visit(pointer, span{start, int(w.dec.InputOffset())}) }()
	}
	if w.depth > maxNesting { // Each level would have a longer pointer.
		_ = w.dec.Decode(new(json.RawMessage)) // the text is valid
		return
	}
	w.depth++
	defer func() { w.depth-- }()
	t, err := w.dec.Token()
	if err != nil {
		return
	}
	switch t {
	case json.Delim('{'):
		seen := map[string]bool{}
		for w.dec.More() {
			at := w.next()
			t, err := w.dec.Token()
			if err != nil {
				return
			}
			key, _ := t.(string)
			below := pointer + "/" + EscapePointer(key)
			if seen[key] {
				w.twice = append(w.twice, doubled{below, at})
			}
			seen[key] = true
			w.value(below)
		}
		_, _ = w.dec.Token() // the closing brace; the text is valid
	case json.Delim('['):
		for i := 0; w.dec.More(); i++ {
			w.value(pointer + "/" + strconv.Itoa(i))
		}
		_, _ = w.dec.Token()
	}
}

// yamlPlaces walks text, which must be valid YAML.
func yamlPlaces(text []byte) places {
	p := places{at: map[string]place{}}
	var doc yaml.Node
	if yaml.Unmarshal(text, &doc) != nil || len(doc.Content) == 0 {
		return p
	}
	var walk func(pointer string, n *yaml.Node)
	walk = func(pointer string, n *yaml.Node) {
		p.at[pointer] = place{n.Line, n.Column}
		switch n.Kind { // what an alias stands for has its place where it is written
		case yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				walk(pointer+"/"+EscapePointer(n.Content[i].Value), n.Content[i+1])
			}
		case yaml.SequenceNode:
			for i, e := range n.Content {
				walk(pointer+"/"+strconv.Itoa(i), e)
			}
		}
	}
	walk("", doc.Content[0])
	return p
}

// tomlPlaces walks text, which must be valid TOML. Its parser knows the places
// of keys, not those of values.
func tomlPlaces(text []byte) places {
	p := places{at: map[string]place{}}
	t, err := toml.LoadBytes(text)
	if err != nil {
		return p
	}
	var walk func(pointer string, t *toml.Tree)
	walk = func(pointer string, t *toml.Tree) {
		p.at[pointer] = place{max(t.Position().Line, 1), max(t.Position().Col, 1)}
		for _, k := range t.Keys() {
			below := pointer + "/" + EscapePointer(k)
			switch v := t.GetPath([]string{k}).(type) {
			case *toml.Tree:
				walk(below, v)
			case []*toml.Tree:
				for i, e := range v {
					walk(below+"/"+strconv.Itoa(i), e)
				}
			default:
				at := t.GetPositionPath([]string{k})
				p.at[below] = place{at.Line, at.Col}
			}
		}
	}
	walk("", t)
	return p
}
