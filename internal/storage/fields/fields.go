// Package fields reads the numbers and strings of binary formats. It checks all lengths, so the bytes
// may be damaged or forged. The formats themselves belong to their stores.
package fields

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

// The errors of a Reader.
var (
	ErrShort = errors.New("unexpected end")
	ErrRange = errors.New("a number is out of range")
)

// A Reader takes fields from the start of Rest. After an error every read returns zero,
// so callers check Err once at the end.
type Reader struct {
	Rest []byte
	Err  error
}

// Fail ends the reading. Err keeps the first error.
func (r *Reader) Fail(err error) {
	if r.Err == nil {
		r.Err = err
	}
	r.Rest = nil
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 {
		r.Fail(ErrShort)
		return 0
	}
	c := r.Rest[0]
	r.Rest = r.Rest[1:]
	return c
}

// Uvarint reads what binary.AppendUvarint wrote.
func (r *Reader) Uvarint() uint64 {
	if len(r.Rest) > 0 && r.Rest[0] < 0x80 {
		c := r.Rest[0]
		r.Rest = r.Rest[1:]
		return uint64(c)
	}
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.Fail(ErrShort)
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Varint reads what binary.AppendVarint wrote.
func (r *Reader) Varint() int64 {
	u := r.Uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// Skip moves past n varints.
func (r *Reader) Skip(n int) {
	i := 0
	for n >= 8 && len(r.Rest)-i >= 8 { // eight bytes hold at most eight varints
		ends := ^binary.LittleEndian.Uint64(r.Rest[i:]) & 0x8080808080808080
		n -= bits.OnesCount64(ends)
		i += 8
	}
	for ; n > 0; i++ {
		if i == len(r.Rest) {
			r.Fail(ErrShort)
			return
		}
		if r.Rest[i] < 0x80 {
			n--
		}
	}
	r.Rest = r.Rest[i:]
}

// Below reads a uvarint that must be below limit.
func (r *Reader) Below(limit int) uint32 {
	v := r.Uvarint()
	if v >= uint64(limit) {
		r.Fail(ErrRange)
		return 0
	}
	return uint32(v)
}

// Count reads a number of elements of at least size bytes each. It fails if they
// cannot fit into the rest, so a forged count allocates nothing.
func (r *Reader) Count(size int) int {
	v := r.Uvarint()
	if v > uint64(len(r.Rest)/size) {
		r.Fail(ErrShort)
		return 0
	}
	return int(v)
}

// Bytes reads a length and as many bytes, without copying them.
func (r *Reader) Bytes() []byte { return r.Next(r.Uvarint()) }

// Next reads n bytes without copying them.
func (r *Reader) Next(n uint64) []byte {
	if n > uint64(len(r.Rest)) {
		r.Fail(ErrShort)
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

// Next8 returns eight bytes, also after an error.
func (r *Reader) Next8() []byte {
	if b := r.Next(8); b != nil {
		return b
	}
	return make([]byte, 8)
}
