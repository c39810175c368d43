package recordlog

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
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

// TestDamage overwrites places of a log and wants all other records.
func TestDamage(t *testing.T) {
	testkit.Large(t)
	for seed := range uint64(200) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var records [][]byte
		for range 200 {
			r := make([]byte, 1+rnd.IntN(3000))
			if rnd.IntN(20) == 0 {
				r = make([]byte, 3*PageSize)
			}
			for i := range r {
				r[i] = byte(rnd.Uint32())
			}
			records = append(records, r)
		}
		log := logOf(records)
		read := func() (got [][]byte, d Damage) {
			d, err := Read(bytes.NewReader(log), plain, func(_ byte, b []byte) error {
				got = append(got, bytes.Clone(b))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			return got, d
		}
		if got, d := read(); !slices.EqualFunc(got, records, bytes.Equal) || d != (Damage{}) {
			t.Fatalf("seed %d: a whole log gives %d of %d records and %+v", seed, len(got), len(records), d)
		}
		for i, at := 0, rnd.IntN(len(log)-64); i < 64; i++ {
			log[at+i] ^= byte(1 + rnd.IntN(255))
		}
		got, d := read()
		if len(got) == len(records) || d.Places == 0 && !d.Torn {
			t.Errorf("seed %d: %d of %d records, %+v; want the damage noticed", seed, len(got), len(records), d)
		}
		next := 0
		for _, r := range got {
			i := slices.IndexFunc(records[next:], func(w []byte) bool { return bytes.Equal(w, r) })
			if i < 0 {
				t.Fatalf("seed %d: a record that nobody wrote, or out of order", seed)
			}
			next += i + 1
		}
		// 64 bytes can lie in as many records of one byte and their heads, here in few.
		if lost := len(records) - len(got); lost > 5 {
			t.Errorf("seed %d: 64 bytes cost %d records", seed, lost)
		}
	}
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
