package recordlog

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
)

// plain is a format for tests: length, position, checksum, data.
func plain(b []byte) (c Chunk, ok bool) {
	if len(b) < 7 {
		return c, false
	}
	c.Position, c.Size = Position(b[2]), 7+int(binary.BigEndian.Uint16(b))
	if c.Position < Full || c.Position > Last || c.Size > len(b) {
		return c, false
	}
	c.Data = b[7:c.Size]
	return c, crc32.ChecksumIEEE(c.Data) == binary.BigEndian.Uint32(b[3:])
}

// logOf writes records as plain reads them.
func logOf(records [][]byte) (b []byte) {
	for _, r := range records {
		for first := true; first || len(r) > 0; first = false {
			room := PageSize - len(b)%PageSize
			if room < 7 {
				b = append(b, make([]byte, room)...)
				room = PageSize
			}
			part := r[:min(len(r), room-7)]
			r = r[len(part):]
			position := map[[2]bool]Position{{true, true}: Full, {true, false}: First, {false, false}: Middle, {false, true}: Last}[[2]bool{first, len(r) == 0}]
			b = binary.BigEndian.AppendUint16(b, uint16(len(part)))
			b = append(b, byte(position))
			b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(part))
			b = append(b, part...)
		}
	}
	return b
}

func FuzzRead(f *testing.F) {
	f.Add(logOf([][]byte{[]byte("a"), bytes.Repeat([]byte("b"), PageSize), nil}))
	f.Fuzz(func(t *testing.T, b []byte) {
		size := 0
		if _, err := Read(bytes.NewReader(b), plain, func(_ byte, r []byte) error { size += len(r); return nil }); err != nil {
			t.Fatal(err)
		}
		if size > len(b) {
			t.Fatalf("%d bytes gave records of %d", len(b), size)
		}
	})
}
