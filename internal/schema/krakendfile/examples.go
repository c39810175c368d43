package krakendfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Examples is the key of an endpoint's extra_config that lists its tests. Their references are
// filled in when they run, so a missing one keeps no configuration from running.
const Examples = "@examples"

// UnescapeReferences leaves each reference with one dollar.
func UnescapeReferences(text []byte) []byte {
	return reference.ReplaceAll(text, []byte("$${$1:$2}"))
}

// span is where a value begins and ends in a JSON text.
type span struct{ start, end int }

// spansOf returns the values of valid JSON whose pointers match.
func spansOf(text []byte, matches func(pointer string) bool) map[string]span {
	spans := map[string]span{}
	w := jsonWalk{text: text, dec: json.NewDecoder(bytes.NewReader(text)), places: places{at: map[string]place{}}}
	w.visit = func(pointer string, s span) {
		if matches(pointer) {
			spans[pointer] = s
		}
	}
	w.dec.UseNumber()
	w.value("")
	return spans
}

// outsideExamples removes the matches of references that stand in examples.
func outsideExamples(text []byte, matches [][]int) [][]int {
	if !bytes.Contains(text, []byte(Examples)) {
		return matches
	}
	for _, s := range spansOf(text, func(pointer string) bool { return strings.HasSuffix(pointer, "/"+Examples) }) {
		matches = slices.DeleteFunc(matches, func(m []int) bool { return s.start <= m[0] && m[0] < s.end })
	}
	return matches
}

// AddExample returns the text of a JSON or YAML file with one more example for the endpoint at a
// JSON pointer. All else keeps its spelling.
func AddExample(name string, text []byte, endpoint string, example []byte) ([]byte, error) {
	s, err := NewSource(name, text)
	if err != nil {
		return nil, err
	}
	f := &File{}
	if err := json.Unmarshal(s.JSON, &f.Document); err != nil {
		return nil, err
	}
	// at is the innermost part that exists, and keys lead from there to the list.
	at, keys := endpoint, []string{"extra_config", Examples}
	for len(keys) > 0 && f.Has(at+"/"+keys[0]) {
		at, keys = at+"/"+keys[0], keys[1:]
	}
	item := string(example)
	for i, key := range slices.Backward(keys) {
		if i == len(keys)-1 {
			item = "[" + item + "]"
		} else {
			item = "{" + item + "}"
		}
		item = string(quoted(key)) + " " + item
	}
	var out []byte
	switch form(name, text) {
	case formJSON:
		out = appendJSON(text, at, item)
	case formYAML:
		out = insertYAML(text, s, at, item, len(keys) == 0)
	}
	if !addsOneExample(s, name, out, endpoint) {
		return nil, errors.New("the example cannot be inserted into this file")
	}
	return out, nil
}

// appendJSON makes item the last member or item of the value at a pointer. It returns nil if there is none.
func appendJSON(text []byte, at, item string) []byte {
	body := text[max(0, bytes.IndexByte(text, '{')):] // What stands before it stays as it is.
	s, ok := spansOf(body, func(pointer string) bool { return pointer == at })[at]
	if !ok || s.end-s.start < 2 {
		return nil
	}
	inner := bytes.TrimRight(body[:s.end-1], " \t\r\n")
	if space := string(body[len(inner) : s.end-1]); strings.Contains(space, "\n") { // it begins the line of the closing bracket
		unit := "  "
		if strings.HasSuffix(space, "\t") {
			unit = "\t"
		}
		var indented bytes.Buffer
		_ = json.Indent(&indented, []byte(string(body[s.start])+item+string(body[s.end-1])), "", unit) // AddExample checks the result
		lines := strings.Split(indented.String(), "\n")
		newline := space[strings.LastIndexByte(space, '\n'):]
		if strings.Contains(space, "\r") {
			newline = "\r" + newline
		}
		item = newline + strings.Join(lines[min(1, len(lines)-1):len(lines)-1], newline)
	}
	if len(inner) > s.start+1 {
		item = "," + item
	}
	return slices.Insert(slices.Clone(text), len(text)-len(body)+len(inner), []byte(item)...)
}

// insertYAML adds item, which is JSON, to the value at a pointer: last in a block, and first between brackets.
func insertYAML(text []byte, s *Source, at, item string, isList bool) []byte {
	line, column := s.Place(at)
	lines := strings.SplitAfter(string(text), "\n")
	if line == 0 || line > len(lines) || column > len([]rune(lines[line-1])) {
		return nil
	}
	runes := []rune(lines[line-1])
	if after := string(runes[column-1:]); after[0] == '{' || after[0] == '[' {
		lines[line-1] = string(runes[:column-1]) + after[:1] + item + ", " + after[1:]
		return []byte(strings.Join(lines, ""))
	}
	last := line - 1
	for i := line; i < len(lines); i++ {
		content := strings.TrimLeft(lines[i], " ")
		indent := len(lines[i]) - len(content)
		if strings.TrimSpace(content) == "" || content[0] == '#' && indent < column {
			continue
		}
		if indent < column-1 || isList && indent == column-1 && content[0] != '-' {
			break
		}
		last = i
	}
	newline := "\n"
	if strings.HasSuffix(lines[0], "\r\n") {
		newline = "\r\n"
	}
	indent := strings.Repeat(" ", column-1)
	item = indent + strings.ReplaceAll(blockYAML(item, isList), "\n", newline+indent)
	if strings.HasSuffix(lines[last], "\n") {
		lines[last] += item + newline
	} else {
		lines[last] += newline + item
	}
	return []byte(strings.Join(lines, ""))
}

// blockYAML writes an item of a JSON list, or a member of an object, in YAML's block style. Numbers keep their digits.
func blockYAML(item string, isList bool) string {
	flow := "{" + item + "}"
	if isList {
		flow = "[" + item + "]"
	}
	var root yaml.Node
	var unfold func(*yaml.Node)
	unfold = func(n *yaml.Node) {
		n.Style = 0
		if strings.Contains(n.Value, "\n") || n.Value == "<<" {
			n.Style = yaml.DoubleQuotedStyle
		}
		for _, inner := range n.Content {
			unfold(inner)
		}
	}
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if yaml.Unmarshal([]byte(flow), &root) == nil {
		unfold(&root)
		_ = encoder.Encode(&root) // AddExample checks the result
	}
	return strings.TrimSuffix(out.String(), "\n")
}

// addsOneExample reports whether out differs from s only by one example. An anchor of YAML could spread it.
func addsOneExample(s *Source, name string, out []byte, endpoint string) bool {
	after, err := NewSource(name, out)
	if err != nil {
		return false
	}
	var files [2]File
	var counts [2]int
	for i, source := range []*Source{s, after} {
		f := &files[i]
		if json.Unmarshal(source.JSON, &f.Document) != nil {
			return false
		}
		parent, _ := f.find(endpoint + "/extra_config/" + Examples)
		extra, _ := parent.(map[string]any)
		list, _ := extra[Examples].([]any)
		delete(extra, Examples)
		if len(extra) == 0 {
			f.drop(endpoint + "/extra_config")
		}
		counts[i] = len(list)
	}
	return counts[1] == counts[0]+1 && reflect.DeepEqual(files[0].Document, files[1].Document)
}
