package trafficdb

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/model/labels"
)

// errMalformed says that a stored value cannot be decoded.
var errMalformed = errors.New("a stored value is malformed")

// output encodes fields.
type output []byte

func (o *output) uint(v uint64) { *o = binary.AppendUvarint(*o, v) }
func (o *output) int(v int64)   { *o = binary.AppendVarint(*o, v) }

func (o *output) bool(v bool) {
	*o = append(*o, 0)
	if v {
		(*o)[len(*o)-1] = 1
	}
}

func (o *output) float(v float64) { o.uint(bits.ReverseBytes64(math.Float64bits(v))) }

func (o *output) bytes(b []byte) {
	o.uint(uint64(len(b)))
	*o = append(*o, b...)
}

func (o *output) string(s string) {
	o.uint(uint64(len(s)))
	*o = append(*o, s...)
}

func (o *output) labels(ls labels.Labels) {
	o.uint(uint64(ls.Len()))
	ls.Range(func(l labels.Label) {
		o.string(l.Name)
		o.string(l.Value)
	})
}

func (o *output) packed(p *packed) {
	o.uint(p.count)
	o.uint(p.sum)
	o.int(int64(p.scale))
	o.bytes(p.buckets)
}

// input decodes fields. After the first that is malformed, it returns zeros.
type input struct {
	b   []byte
	i   int
	bad bool
}

func (in *input) more() bool { return in.i < len(in.b) }
func (in *input) fail()      { in.i, in.bad = len(in.b), true }

func (in *input) err() error {
	if in.bad {
		return errMalformed
	}
	return nil
}

func (in *input) uint() (v uint64) {
	for shift := 0; in.i < len(in.b); shift += 7 {
		c := in.b[in.i]
		in.i++
		v |= uint64(c&0x7f) << (shift & 63)
		if c < 0x80 {
			return v
		}
	}
	in.bad = true
	return 0
}

func (in *input) int() int64 {
	v := in.uint()
	return int64(v>>1) ^ -int64(v&1)
}

func (in *input) bool() bool     { return in.uint() != 0 }
func (in *input) float() float64 { return math.Float64frombits(bits.ReverseBytes64(in.uint())) }
func (in *input) bytes() []byte  { return in.next(in.uint()) }
func (in *input) string() string { return string(in.bytes()) }

func (in *input) next(n uint64) []byte {
	if n > uint64(len(in.b)-in.i) {
		in.fail()
		return nil
	}
	in.i += int(n)
	return in.b[in.i-int(n) : in.i : in.i]
}

// len reads the length of a list, whose elements take at least a byte.
func (in *input) len() int {
	n := in.uint()
	if n > uint64(len(in.b)-in.i) {
		in.fail()
		return 0
	}
	return int(n)
}

func (in *input) scale() int8 { return int8(min(max(in.int(), -32), maxScale)) }

func (in *input) labels() labels.Labels {
	n := in.len()
	b := labels.NewScratchBuilder(n)
	for range n {
		b.Add(in.string(), in.string())
	}
	return b.Labels()
}

func (in *input) packed() packed { return packed{in.uint(), in.uint(), in.scale(), in.bytes()} }
