// Package textfile turns what editors and shells save into UTF-8. A byte order mark chooses between
// UTF-8 and UTF-16, and is dropped. Bytes without one stay as they are. Limits, trimming and
// validation are left to the callers.
package textfile

import (
	"bytes"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns a reader of the text in r.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode returns the text in b.
func Decode(b []byte) []byte {
	text := bytes.NewBuffer(make([]byte, 0, len(b)+bytes.MinRead))
	_, _ = text.ReadFrom(NewReader(bytes.NewReader(b))) // Invalid UTF-16 becomes U+FFFD, and is no error.
	return text.Bytes()
}

// Read returns the text of a file.
func Read(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	return Decode(b), err
}
