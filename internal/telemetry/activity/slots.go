package activity

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// slots holds the last hour of one aggregate, in the steps of the store of traffic. It is one byte
// slice, because separate slots for tens of thousands of aggregates would burden the garbage collector.
//
// A write only appends a slot. When the slice is full, compact merges the slots that belong together.
type slots []byte

// A slot counts some requests of one step, or of one coarseStep:
//
//	uint32   its start, in steps since 1970
//	uint8    its column
//	uint16   the number of bytes that follow
//	uvarint  the requests
//	packed   their latency, if the column has one; see dense.pack
type slot []byte

const slotHead = 7

// There is a column for each outcome, and one for the incomplete responses among them.
const (
	incomplete = binnacle.NumOutcomes
	numColumns = incomplete + 1
)

// hasLatency leaves out rate-limited requests, because they never reach the service.
func hasLatency(column binnacle.Outcome) bool { return column < binnacle.Limited }

func (s slot) start() int64             { return int64(binary.LittleEndian.Uint32(s)) * storeStep }
func (s slot) setStart(t int64)         { binary.LittleEndian.PutUint32(s, uint32(t/storeStep)) }
func (s slot) column() binnacle.Outcome { return binnacle.Outcome(s[4]) }

// read adds the latency of s to a histogram, and returns the number of its requests.
func (s slot) read(latency *dense) uint64 {
	n, size := binary.Uvarint(s[slotHead:])
	latency.addPacked(s[slotHead+size:])
	return n
}

func compareSlots(a, b slot) int {
	return cmp.Or(cmp.Compare(a.start(), b.start()), cmp.Compare(a.column(), b.column()))
}

func appendSlot(b []byte, start int64, column binnacle.Outcome, n uint64, latency *dense) []byte {
	first := len(b)
	b = append(b, 0, 0, 0, 0, byte(column), 0, 0)
	b = binary.AppendUvarint(b, n)
	if hasLatency(column) {
		b = latency.pack(b)
	}
	slot(b[first:]).setStart(start)
	binary.LittleEndian.PutUint16(b[first+5:], uint16(len(b)-first-slotHead))
	return b
}

// all yields the slots, in no order.
func (s slots) all(yield func(slot) bool) {
	for len(s) > 0 {
		size := slotHead + int(binary.LittleEndian.Uint16(s[5:]))
		if !yield(slot(s[:size])) {
			return
		}
		s = s[size:]
	}
}

// from returns the offset of the first slot that starts at or after a time. It searches from an offset on.
func (s slots) from(offset int, since int64) int {
	for one := range s[offset:].all {
		if one.start() >= since {
			break
		}
		offset += len(one)
	}
	return offset
}

// add appends slots. If there is no room for them, it compacts first, and reports that.
func (s *slots) add(more slots, c *compactor) (moved bool) {
	if len(*s)+len(more) <= cap(*s) {
		*s = append(*s, more...)
		return false
	}
	// A quarter stays free, so a compaction reads at most five times what was added since the last one.
	const freePart = 4
	compacted := c.compact(*s)
	size := len(compacted) + len(compacted)/freePart + len(more)
	if cap(*s) < size || cap(*s) > 2*size {
		*s = slices.Grow(slots(nil), size)
	}
	*s = append((*s)[:0], compacted...)
	*s = append(*s, more...)
	return true
}

// A compactor merges slots.
type compactor struct {
	// stepsSince is the time from which a window can need single steps, in Unix ns. It goes back only
	// with the clock.
	stepsSince int64

	sorted  []slot
	latency dense
	out     slots
}

// compact returns one slot for each step and column, which is valid until the next call. It joins
// the steps before stepsSince into coarse ones, and drops what no window reaches. It spoils s.
func (c *compactor) compact(s slots) slots {
	oldest := c.stepsSince + coarseStep - longestWindow
	c.sorted = c.sorted[:0]
	for one := range s.all {
		if one.start() < c.stepsSince {
			one.setStart(traffic.Floor(one.start(), coarseStep))
		}
		if one.start() >= oldest {
			c.sorted = append(c.sorted, one)
		}
	}
	slices.SortFunc(c.sorted, compareSlots)

	c.out = c.out[:0]
	for rest := c.sorted; len(rest) > 0; {
		equal := 1
		for equal < len(rest) && compareSlots(rest[0], rest[equal]) == 0 {
			equal++
		}
		c.merge(rest[:equal])
		rest = rest[equal:]
	}
	return c.out
}

// merge appends the sum of some slots of one step and column to c.out.
func (c *compactor) merge(equal []slot) {
	if len(equal) == 1 {
		c.out = append(c.out, equal[0]...)
		return
	}
	var n uint64
	c.latency.reset()
	for _, one := range equal {
		n += one.read(&c.latency)
	}
	c.out = appendSlot(c.out, equal[0].start(), equal[0].column(), n, &c.latency)
}
