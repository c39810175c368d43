package rawjson

import (
	"bytes"
	"io"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
)

// lenient makes jsontext accept what encoding/json accepts.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// input reads one document from a body. It keeps what it has read, including the
// error, so that a second decoder can start over.
type input struct {
	body io.Reader
	err  error            // of the last read of body; final
	json jsontext.Decoder // reads the input itself
	doc  []byte           // in the buffer of json; empty until it is known to be valid
}

var inputs = sync.Pool{New: func() any { return new(input) }}

func newInput(body io.Reader) *input {
	in := inputs.Get().(*input)
	in.body = body
	in.json.Reset(in, lenient...)
	return in
}

func (in *input) release() {
	if in.json.InputOffset()+int64(len(in.json.UnreadBuffer())) <= maxPooledBytes {
		in.body, in.err, in.doc = nil, nil, nil
		inputs.Put(in)
	}
}

// Read reads on in the body, and repeats its first error.
func (in *input) Read(p []byte) (n int, err error) {
	if in.err == nil {
		n, in.err = in.body.Read(p)
	}
	return n, in.err
}

// readDocument fills in.doc and reports whether the document is valid. It waits for
// nothing after the document, because a backend may keep its answer open.
func (in *input) readDocument() bool {
	doc, err := in.json.ReadValue()
	if err == nil {
		in.doc = doc
	}
	return err == nil
}

// fromStart returns the body once more, from its first token on.
func (in *input) fromStart() io.Reader {
	return io.MultiReader(bytes.NewReader(in.doc), bytes.NewReader(in.json.UnreadBuffer()), in)
}
