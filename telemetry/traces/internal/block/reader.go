package block

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

// errShort means that an encoding is truncated or has a number out of range.
var errShort = errors.New("unexpected end")

// reader decodes bytes with a sticky error. After an error every read returns zero,
// so callers check err once at the end.
type reader struct {
	b   []byte
	err error
}

func (r *reader) fail() {
	if r.err == nil {
		r.err = errShort
	}
	r.b = nil
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.fail()
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

func (r *reader) uvarint() uint64 {
	if len(r.b) > 0 && r.b[0] < 0x80 {
		c := r.b[0]
		r.b = r.b[1:]
		return uint64(c)
	}
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) varint() int64 {
	u := r.uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// skip moves past n varints.
func (r *reader) skip(n int) {
	i := 0
	for n >= 8 && len(r.b)-i >= 8 { // eight bytes hold at most eight varints
		ends := ^binary.LittleEndian.Uint64(r.b[i:]) & 0x8080808080808080
		n -= bits.OnesCount64(ends)
		i += 8
	}
	for ; n > 0; i++ {
		if i == len(r.b) {
			r.fail()
			return
		}
		if r.b[i] < 0x80 {
			n--
		}
	}
	r.b = r.b[i:]
}

// below reads a number below limit.
func (r *reader) below(limit int) uint32 {
	v := r.uvarint()
	if v >= uint64(limit) {
		r.fail()
		return 0
	}
	return uint32(v)
}

// count reads a number of elements of at least size bytes each. It fails if they
// cannot fit into the rest, so a forged count allocates nothing.
func (r *reader) count(size int) int {
	v := r.uvarint()
	if v > uint64(len(r.b)/size) {
		r.fail()
		return 0
	}
	return int(v)
}

// bytes reads a length-prefixed value without copying it.
func (r *reader) bytes() []byte { return r.next(r.uvarint()) }

func (r *reader) next(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.fail()
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

// next8 always returns eight bytes.
func (r *reader) next8() []byte {
	if b := r.next(8); b != nil {
		return b
	}
	return make([]byte, 8)
}
