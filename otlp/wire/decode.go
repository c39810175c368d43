package wire

import (
	"errors"
	"fmt"
)

var (
	// ErrOdd is returned by Read for a request that is either malformed or encoded in
	// an unusual way. Decode tells the two apart.
	ErrOdd = errors.New("the request is not in the usual form")
	// ErrMalformed is returned by Decode, wrapped with the details.
	ErrMalformed = errors.New("the request is not OTLP protobuf")
)

// Read reads an ExportMetricsServiceRequest that is in the usual form and within
// the limits. After an error m is empty.
func (m *Metrics) Read(b []byte, lim Limits) error {
	err := strict(m.read(checker{body: b, lim: lim}))
	if err != nil {
		m.reset()
	}
	return err
}

// Read reads an ExportTraceServiceRequest that is in the usual form and within the
// limits. After an error t is empty.
func (t *Traces) Read(b []byte, lim Limits) error {
	err := strict(t.read(checker{body: b, lim: lim}))
	if err != nil {
		t.reset()
	}
	return err
}

// Decode is like Read, but accepts any valid encoding, and leaves out the parts that
// exceed a limit. Only Limits.Elements and Limits.Memory refuse the whole request.
// It never modifies b.
func (m *Metrics) Decode(b []byte, lim Limits) (Omitted, error) {
	omitted, err := decode(b, lim, m.read, Normal)
	if err != nil {
		m.reset()
	}
	return omitted, err
}

// Decode does for spans what Metrics.Decode does for metrics.
func (t *Traces) Decode(b []byte, lim Limits) (Omitted, error) {
	omitted, err := decode(b, lim, t.read, NormalTraces)
	if err != nil {
		t.reset()
	}
	return omitted, err
}

// strict turns every finding of a pass into an error.
func strict(c checker, err error) error {
	switch {
	case errors.Is(err, ErrMalformed):
		return ErrOdd
	case err != nil:
		return err
	case c.exceeded != nil:
		return c.exceeded
	case c.unusual || c.cuts != nil:
		return ErrOdd
	}
	return nil
}

// maxPasses covers the worst request: it is trimmed, re-encoded, trimmed again
// because merged messages exceed a limit, and read.
const maxPasses = 4

// decode reads a request. If that pass finds something to repair, it makes a repaired
// copy and reads that instead. An ordinary request needs one pass and no copy.
func decode(b []byte, lim Limits, read func(checker) (checker, error), normal func([]byte) ([]byte, error)) (Omitted, error) {
	next := checker{body: b, lim: lim}
	for range maxPasses {
		c, err := read(next)
		switch {
		case err != nil:
		case c.cuts != nil:
			b, err = c.trimmed()
		case c.unusual:
			b, err = c.reencoded(normal)
		default:
			return c.omitted, nil
		}
		if err != nil {
			return Omitted{}, err
		}
		next = checker{body: b, lim: lim, held: int64(cap(b)), omitted: c.omitted}
	}
	return Omitted{}, fmt.Errorf("%w: %w", ErrMalformed, ErrOdd)
}

// The bytes of memory that pdata needs for the parts of a request. A size limit alone
// is no protection: an empty span is two bytes on the wire and two hundred in memory.
// Structs stored by value in slices count twice, because a growing slice is copied.
//
// Source: the structs of collector/pdata v1.68. TestCostEstimate measures them.
const (
	elementCost   = 256 // the largest element, an exponential histogram point
	attributeCost = 96
	valueCost     = 32
	listCost      = 24 // an array or a map
	arrayItemCost = 40
	stringCost    = 48 // in a repeated field
	bucketCost    = 8
)

// reencoded returns the request in the usual form, if the memory limit allows pdata
// to decode it.
func (c *checker) reencoded(normal func([]byte) ([]byte, error)) ([]byte, error) {
	// pdata copies the strings once to decode and once to encode.
	if err := c.reserve(int64(c.elements)*elementCost + c.pdataCost + 2*int64(len(c.body))); err != nil {
		return nil, err
	}
	b, err := normal(c.body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return b, nil
}
