package wire

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"slices"
)

// This file formats values as pdata's AsString does, but without building a tree of
// them, which takes dozens of times their encoded size.

// textCost is the most bytes of text for one byte of a value: JSON escapes a control
// character in six.
const textCost = 6

func doubleText(v Value) string {
	switch f := v.Double(); {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	return jsonText(v)
}

// jsonText returns v as JSON, or "" if it holds a number that JSON cannot express.
func jsonText(v Value) string {
	var w jsonWriter
	w.scalars = json.NewEncoder(&w.out)
	w.scalars.SetEscapeHTML(false)
	w.value(v)
	if w.failed {
		return ""
	}
	return view(w.out.Bytes())
}

type jsonWriter struct {
	out     bytes.Buffer
	scalars *json.Encoder // writes to out
	failed  bool
}

func (w *jsonWriter) value(v Value) {
	switch {
	case v.Type == Array:
		w.array(v)
	case v.Type == Map:
		w.object(v)
	case v.Type == Str:
		w.scalar(v.data)
	case v.Type == Int, v.Type == Bool:
		w.out.WriteString(v.View())
	case v.Type == Double:
		w.scalar(v.Double())
	case len(v.Raw()) > 0:
		w.scalar(v.Raw())
	default:
		w.out.WriteString("null")
	}
}

func (w *jsonWriter) array(v Value) {
	w.out.WriteByte('[')
	start := w.out.Len()
	for _, item := range v.Items() {
		if w.out.Len() > start {
			w.out.WriteByte(',')
		}
		w.value(item)
	}
	w.out.WriteByte(']')
}

// object writes a map in the order of its keys. If a key repeats, the last counts.
func (w *jsonWriter) object(v Value) {
	items := maps.Collect(v.Items()) // at most Limits.Attributes
	w.out.WriteByte('{')
	for i, key := range slices.Sorted(maps.Keys(items)) {
		if i > 0 {
			w.out.WriteByte(',')
		}
		w.scalar(key)
		w.out.WriteByte(':')
		w.value(items[key])
	}
	w.out.WriteByte('}')
}

func (w *jsonWriter) scalar(v any) {
	if w.scalars.Encode(v) != nil {
		w.failed = true
		return
	}
	w.out.Truncate(w.out.Len() - 1) // Encode appends a newline
}
