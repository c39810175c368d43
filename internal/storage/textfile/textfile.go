// Package textfile turns what editors and shells save into UTF-8. A byte order mark chooses between
// UTF-8 and UTF-16, and is dropped. Bytes without one stay as they are. Trimming and
// validation are left to the callers. It also refuses input beyond a limit, without holding more than that.
package textfile

import (
	"bytes"
	"fmt"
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

// MaxSettingsBytes bounds a file of settings, rules, certificates or secrets.
const MaxSettingsBytes = 4 << 20

// Read returns the text of a file of at most MaxSettingsBytes.
func Read(path string) ([]byte, error) {
	b, err := ReadFile(path, MaxSettingsBytes)
	return Decode(b), err
}

// ReadFile returns the bytes of a file as they are, like ReadAll.
func ReadFile(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f, path, limit)
}

// ReadAll returns the bytes of r as they are. It fails if they are more than limit, which is whole MiB.
// name says in that error what r is.
func ReadAll(r io.Reader, name string, limit int) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(b) > limit {
		return nil, fmt.Errorf("%s is larger than %d MiB: check that it is the right file, or shorten it", name, limit>>20)
	}
	return b, nil
}
