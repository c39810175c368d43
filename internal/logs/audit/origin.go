package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
)

// In an export, the record of another manager has its origin after its hash:
//
//	{"seq":7,…,"hash":"…","manager":"b","log":"…"}

// origin returns the end of such a line.
func origin(manager, id string) []byte {
	name, _ := json.Marshal(manager) // a string always encodes
	return fmt.Appendf(nil, `,"manager":%s,"log":%q}`, name, id)
}

// cutOrigin returns a line as it was stored, and its origin if it has one.
func cutOrigin(line []byte) (stored []byte, manager, id string) {
	const hashLength = len(hashField) + 64 + len(`"`)
	end := bytes.LastIndex(line, []byte(hashField)) + hashLength
	var o struct{ Manager, Log string }
	if end < hashLength || end+1 >= len(line) || json.Unmarshal(append([]byte("{"), line[end+1:]...), &o) != nil ||
		o.Log == "" || !bytes.Equal(line[end:], origin(o.Manager, o.Log)) {
		return line, "", ""
	}
	return append(line[:end:end], '}'), o.Manager, o.Log
}

// originWriter adds an origin to each line that it passes on.
type originWriter struct {
	w       io.Writer
	origin  []byte
	pending []byte // the start of a line
}

// Write implements io.Writer.
func (o *originWriter) Write(p []byte) (int, error) {
	var out []byte
	for line := range bytes.Lines(p) {
		o.pending = append(o.pending, line...)
		if whole, ok := bytes.CutSuffix(o.pending, []byte("\n")); ok {
			out = append(append(append(out, bytes.TrimSuffix(whole, []byte("}"))...), o.origin...), '\n')
			o.pending = o.pending[:0]
		}
	}
	_, err := o.w.Write(out)
	return len(p), err
}
