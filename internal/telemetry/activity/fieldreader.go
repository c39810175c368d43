package activity

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

// reader decodes the fields of a checkpoint.
type reader struct {
	fields.Reader
	version int
}

func (r *reader) fail(what string) { r.Fail(errors.New(what)) }

func (r *reader) fixed() uint64 { return binary.LittleEndian.Uint64(r.Next8()) }

func (r *reader) float() float64 {
	v := math.Float64frombits(r.fixed())
	if math.IsNaN(v) || math.IsInf(v, 0) {
		r.fail("a number is not finite")
		return 0
	}
	return v
}

func (r *reader) bool() bool { return r.Byte() == 1 }

func (r *reader) str() string {
	n := r.Uvarint()
	if n > 1<<16 {
		r.fail("a string is too long")
		return ""
	}
	return string(r.Next(n))
}

func (r *reader) counts() []uint64 {
	n := make([]uint64, r.Count(1))
	for i := range n {
		n[i] = r.Uvarint()
	}
	return n
}
