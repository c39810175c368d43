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
