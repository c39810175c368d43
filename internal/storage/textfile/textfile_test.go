package textfile

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func inUTF16(order binary.AppendByteOrder, text string) (b []byte) {
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = order.AppendUint16(b, unit)
	}
	return b
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"", "a", "Größe 𝄞\r\n", "caf\xe9", "\xff\xfe\x00", "\xef\xbb", strings.Repeat("é", 5000)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		decoded := Decode([]byte(text))
		isMarked := strings.HasPrefix(text, "\ufeff") || strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff")
		if !isMarked && string(decoded) != text {
			t.Errorf("Decode(%q): got %q; want the same bytes", text, decoded)
		}
		if !utf8.ValidString(text) {
			return
		}
		for _, saved := range [][]byte{[]byte("\ufeff" + text), inUTF16(binary.LittleEndian, text), inUTF16(binary.BigEndian, text)} {
			if got := Decode(saved); !bytes.Equal(got, []byte(text)) {
				t.Errorf("Decode(%q): got %q; want %q", saved, got, text)
			}
		}
	})
}

func TestReadAllStopsAtItsLimit(t *testing.T) {
	const limit = 1 << 20
	if b, err := ReadAll(strings.NewReader(strings.Repeat("x", limit)), "a", limit); len(b) != limit || err != nil {
		t.Errorf("at the limit: got %d bytes, %v; want all", len(b), err)
	}
	large := strings.NewReader(strings.Repeat("x", 3*limit))
	_, err := ReadAll(large, "a", limit)
	if err == nil || !strings.Contains(err.Error(), "a is larger than 1 MiB") || large.Len() < limit {
		t.Errorf("beyond it: got %v with %d bytes left; want a refusal before the end", err, large.Len())
	}
}
