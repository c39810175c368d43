package backupfile

import (
	"bytes"
	"io"
	"testing"
)

func TestDamagedHeader(t *testing.T) {
	whole := Header([]byte("keys"))
	for i := len(magic); i < len(whole); i++ {
		if _, _, err := Split(bytes.NewReader(whole[:i])); err == nil {
			t.Errorf("a header truncated to %d bytes was accepted", i)
		}
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1
		if _, _, err := Split(bytes.NewReader(flipped)); err == nil {
			t.Errorf("a header with byte %d changed was accepted", i)
		}
	}
}

// FuzzSplit checks that the parts of an accepted backup add up to it.
func FuzzSplit(f *testing.F) {
	f.Add([]byte("BNSTATE1 and the rest of a snapshot"))
	f.Add(append(Header([]byte("keys")), "snapshot"...))
	f.Fuzz(func(t *testing.T, in []byte) {
		keys, snapshot, err := Split(bytes.NewReader(in))
		if err != nil {
			return
		}
		out, _ := io.ReadAll(snapshot)
		if keys != nil {
			out = append(Header(keys), out...)
		}
		if !bytes.Equal(in, out) {
			t.Errorf("got %q; want %q", out, in)
		}
	})
}
