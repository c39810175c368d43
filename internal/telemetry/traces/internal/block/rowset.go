package block

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

var errBadKind = errors.New("unknown kind of posting")

// RowSet is the set of a block's rows that may match a query.
type RowSet struct {
	n     int      // rows of the block
	words []uint64 // nil: all of them
}

func (r *RowSet) has(row int) bool {
	return r.words == nil || row < r.n && r.words[row/64]>>(row%64)&1 != 0
}

// atMost reports whether the set has at most limit rows.
func (r *RowSet) atMost(limit int) bool {
	if r.words == nil {
		return r.n <= limit
	}
	n := 0
	for _, w := range r.words {
		n += bits.OnesCount64(w)
	}
	return n <= limit
}

// hasAny reports whether the set has a row in [from, to).
func (r *RowSet) hasAny(from, to int) bool {
	for row := from; row < to; row++ {
		if r.has(row) {
			return true
		}
	}
	return false
}

// Empty reports whether the set has no rows.
func (r *RowSet) Empty() bool {
	if r.words == nil {
		return r.n == 0
	}
	for _, w := range r.words {
		if w != 0 {
			return false
		}
	}
	return true
}

// intersectPosting removes the rows that are not in a posting. After an error the
// set is unchanged.
func (r *RowSet) intersectPosting(posting []byte) error {
	p := fields.Reader{Rest: posting}
	kind := p.Byte()
	if kind == postingAny {
		return p.Err
	}
	words := make([]uint64, (r.n+63)/64)
	switch kind {
	case postingRows, postingExcept:
		row := -1
		for len(p.Rest) > 0 {
			row += int(p.Below(r.n)) + 1
			if row >= r.n {
				p.Fail(fields.ErrRange)
			}
			if p.Err != nil {
				return p.Err
			}
			words[row/64] |= 1 << (row % 64)
		}
		if kind == postingExcept {
			for i := range words {
				words[i] = ^words[i]
			}
			if n := r.n % 64; n != 0 {
				words[len(words)-1] &= 1<<n - 1
			}
		}
	case postingBits:
		for i := range words {
			words[i] = binary.LittleEndian.Uint64(p.Next8())
		}
		if p.Err != nil {
			return p.Err
		}
	default:
		return errBadKind
	}
	r.intersect(words)
	return nil
}

func (r *RowSet) intersect(words []uint64) {
	if r.words == nil {
		r.words = words
		return
	}
	for i := range r.words {
		r.words[i] &= words[i]
	}
}

// FilterDurations removes the rows that are too short or too long for m, given
// the block's Index.Durations.
func (r *RowSet) FilterDurations(classes []byte, m *Matcher) {
	r.filterDurations(classes, durationClass(m.minDuration), durationClass(m.maxDuration))
}

// filterDurations keeps the rows whose duration class is in [lo, hi]. It ignores a
// list of classes that is too short.
func (r *RowSet) filterDurations(classes []byte, lo, hi byte) {
	if len(classes) < r.n {
		return
	}
	if r.words == nil {
		r.words = make([]uint64, (r.n+63)/64)
		for row := range r.n {
			if c := classes[row]; c >= lo && c <= hi {
				r.words[row/64] |= 1 << (row % 64)
			}
		}
		return
	}
	for i, w := range r.words {
		for ; w != 0; w &= w - 1 {
			row := i*64 + bits.TrailingZeros64(w)
			if row >= r.n {
				break
			}
			if c := classes[row]; c < lo || c > hi {
				r.words[i] &^= 1 << (row % 64)
			}
		}
	}
}

// PageNumber returns the number of the index page that FilterTerm needs for a term.
func (r *RowSet) PageNumber(term uint64) byte {
	if r.n <= smallSpans {
		return smallPage
	}
	return byte(pageOf(term))
}

// FilterTerm removes the rows that cannot have term h, given the index page for h.
func (r *RowSet) FilterTerm(page []byte, h uint64) error {
	p := fields.Reader{Rest: page}
	bloom := p.Bytes()
	for n := p.Count(6); n > 0 && p.Err == nil; n-- {
		low := p.Next(4)
		posting := p.Bytes()
		if p.Err == nil && binary.LittleEndian.Uint32(low) == uint32(h) {
			return r.intersectPosting(posting)
		}
	}
	if p.Err != nil {
		return p.Err
	}
	if !bloomHas(bloom, h) {
		r.words = []uint64{}
		r.n = 0
	}
	return nil
}
