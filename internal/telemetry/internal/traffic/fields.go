package traffic

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/model/labels"
)

// ErrMalformed says that a stored value cannot be decoded.
var ErrMalformed = errors.New("a stored value is malformed")

// An Encoder appends fields to a stored value. Each method appends one field of the type that it names.
type Encoder []byte

func (o *Encoder) Uint(v uint64) { *o = binary.AppendUvarint(*o, v) }
func (o *Encoder) Int(v int64)   { *o = binary.AppendVarint(*o, v) }

func (o *Encoder) Bool(v bool) {
	*o = append(*o, 0)
	if v {
		(*o)[len(*o)-1] = 1
	}
}

func (o *Encoder) Float(v float64) { o.Uint(bits.ReverseBytes64(math.Float64bits(v))) }

func (o *Encoder) Bytes(b []byte) {
	o.Uint(uint64(len(b)))
	*o = append(*o, b...)
}

func (o *Encoder) String(s string) {
	o.Uint(uint64(len(s)))
	*o = append(*o, s...)
}

func (o *Encoder) Labels(ls labels.Labels) {
	o.Uint(uint64(ls.Len()))
	ls.Range(func(l labels.Label) {
		o.String(l.Name)
		o.String(l.Value)
	})
}

func (o *Encoder) Packed(p *Packed) { *o = p.AppendTo(*o) }

// AppendTo returns b with p as its next field.
func (p *Packed) AppendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, p.Count)
	b = binary.AppendUvarint(b, p.Sum)
	b = binary.AppendVarint(b, int64(p.Scale))
	b = binary.AppendUvarint(b, uint64(len(p.Buckets)))
	return append(b, p.Buckets...)
}

// A Decoder reads what an Encoder has written. After the first malformed field, it returns zeros.
type Decoder struct {
	b   []byte
	i   int
	bad bool
}

func (in *Decoder) More() bool { return in.i < len(in.b) }
func (in *Decoder) Fail()      { in.i, in.bad = len(in.b), true }

// Err returns ErrMalformed if any field was malformed.
func (in *Decoder) Err() error {
	if in.bad {
		return ErrMalformed
	}
	return nil
}

func (in *Decoder) Uint() (v uint64) {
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

func (in *Decoder) Int() int64 {
	v := in.Uint()
	return int64(v>>1) ^ -int64(v&1)
}

func (in *Decoder) Bool() bool     { return in.Uint() != 0 }
func (in *Decoder) Float() float64 { return math.Float64frombits(bits.ReverseBytes64(in.Uint())) }
func (in *Decoder) Bytes() []byte  { return in.Next(in.Uint()) }
func (in *Decoder) String() string { return string(in.Bytes()) }

// Next reads n bytes, without copying them.
func (in *Decoder) Next(n uint64) []byte {
	if n > uint64(len(in.b)-in.i) {
		in.Fail()
		return nil
	}
	in.i += int(n)
	return in.b[in.i-int(n) : in.i : in.i]
}

// Len reads the length of a list, whose elements take at least a byte.
func (in *Decoder) Len() int {
	n := in.Uint()
	if n > uint64(len(in.b)-in.i) {
		in.Fail()
		return 0
	}
	return int(n)
}

// Scale reads the scale of a histogram.
func (in *Decoder) Scale() int8 {
	const minScale = -32 // One bucket then holds all values.
	return int8(min(max(in.Int(), minScale), MaxScale))
}

func (in *Decoder) Labels() labels.Labels {
	n := in.Len()
	b := labels.NewScratchBuilder(n)
	for range n {
		b.Add(in.String(), in.String())
	}
	return b.Labels()
}

func (in *Decoder) Packed() Packed { return Packed{in.Uint(), in.Uint(), in.Scale(), in.Bytes()} }

// NewDecoder returns a Decoder that reads b.
func NewDecoder(b []byte) Decoder { return Decoder{b: b} }

// Rest returns the bytes that have not been read.
func (in *Decoder) Rest() []byte { return in.b[in.i:] }
