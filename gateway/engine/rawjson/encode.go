package rawjson

import (
	"encoding/json"
	"io"
	"slices"
	"sync"
)

// text is a JSON value in its final form. Maps hold pointers to it, which fit into
// an interface without an allocation.
type text string

// wholeObject is the text of an object that is not empty. It is the only member of
// the map that stands for that object, and has the empty name.
type wholeObject text

// Append appends v as json.Marshal would write it if Lura's decoder had read the
// documents in it. v may mix results of NewDecoder with any other values.
func Append(dst []byte, v any) ([]byte, error) {
	switch v := v.(type) {
	case *text:
		return append(dst, *v...), nil
	case map[string]any:
		if whole, ok := v[""].(*wholeObject); ok {
			return append(dst, *whole...), nil
		}
		if v != nil {
			return appendObject(dst, v)
		}
	}
	encoded, err := json.Marshal(v)
	return append(dst, encoded...), err
}

func appendObject(dst []byte, object map[string]any) (_ []byte, err error) {
	names := make([]string, 0, 32) // on the stack for most objects
	for name := range object {
		names = append(names, name)
	}
	slices.Sort(names)
	dst = append(dst, '{')
	for _, name := range names {
		dst = append(appendQuoted(dst, []byte(name)), ':')
		if dst, err = Append(dst, object[name]); err != nil {
			return dst, err
		}
		dst = append(dst, ',')
	}
	return appendClosing(dst, '}'), nil
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Write writes what Append makes of v in one call of w, or nothing if v cannot be
// encoded.
func Write(w io.Writer, v any) (err error) {
	buf := buffers.Get().(*[]byte)
	if *buf, err = Append((*buf)[:0], v); err == nil {
		_, err = w.Write(*buf)
	}
	if len(*buf) <= maxPooledBytes {
		buffers.Put(buf)
	}
	return err
}
