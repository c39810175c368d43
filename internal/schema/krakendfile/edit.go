package krakendfile

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// edit returns an object with other values for some of its keys; nil takes a key
// out. All else keeps its line, and its column unless something before it on the
// line has changed. object and the values are valid JSON.
func edit(object []byte, edits map[string]json.RawMessage, same func(a, b string) bool) []byte {
	if len(edits) == 0 {
		return object
	}
	keys := slices.Sorted(maps.Keys(edits))
	var out bytes.Buffer
	members := 0
	member := func(text ...[]byte) {
		if members++; members > 1 {
			out.WriteByte(',')
		}
		for _, t := range text {
			out.Write(t)
		}
	}
	done := map[string]bool{}
	dec := json.NewDecoder(bytes.NewReader(object))
	_, _ = dec.Token() // the opening brace; the object is valid
	last := int(dec.InputOffset())
	out.Write(object[:last])
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			break
		}
		var old json.RawMessage
		if dec.Decode(&old) != nil {
			break
		}
		text := object[last:dec.InputOffset()] // white space and a comma, the key, a colon and the value
		last = int(dec.InputOffset())
		begin := bytes.IndexByte(text, '"')
		space := bytes.Replace(text[:begin], []byte(","), nil, 1)
		name, _ := token.(string)
		i := slices.IndexFunc(keys, func(k string) bool { return same(k, name) })
		if i < 0 {
			member(space, text[begin:])
			continue
		}
		key, value := keys[i], edits[keys[i]]
		switch {
		case value == nil || done[key]:
			out.Write(space)
		case name == key:
			member(space, text[begin:len(text)-len(old)], value)
		default:
			member(space, quoted(key), value)
		}
		done[key] = true
		out.Write(bytes.Repeat([]byte("\n"), max(0, bytes.Count(old, []byte("\n"))-bytes.Count(value, []byte("\n")))))
	}
	for _, key := range keys {
		if value := edits[key]; value != nil && !done[key] {
			member(quoted(key), value)
		}
	}
	out.Write(object[last:])
	return out.Bytes()
}

func quoted(key string) []byte {
	b, err := json.Marshal(key)
	if err != nil {
		panic("BUG: a string does not marshal: " + err.Error())
	}
	return append(b, ':')
}

// compact is a value on one line; nil stays nil.
func compact(v json.RawMessage) json.RawMessage {
	var out bytes.Buffer
	if v == nil || json.Compact(&out, v) != nil {
		return v
	}
	return out.Bytes()
}
