package rowstore

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Row is a value of one attribute set in one slot. Its flags say what the value means.
type Row struct {
	Slot
	attrSet uint32
	flags   flags
	traffic.Packed
}

// A Slot is a process at a time, in Unix ms.
type Slot struct {
	At       int64
	revision binnacle.Revision
	process  uint32
}

// flags are stored, so only append. Nearly all rows of our nodes are counted|cumulative.
type flags uint8

const (
	// counted rows add up to the traffic of their step.
	counted flags = 1 << iota
	// cumulative rows add up to the cumulative value of their stream.
	cumulative
	// absolute makes a cumulative row replace that value.
	absolute
	// absent makes a cumulative row say that exports lack the stream, until its next one.
	absent
	// standalone marks a sample that does not change the cumulative value. With absent, it is a stale marker.
	standalone
	// hidden rows are no samples, because the TSDB has their points.
	hidden
)

func (f flags) has(any flags) bool { return f&any != 0 }

// heartbeatID is the attribute set of the row that each export adds to each of its metrics. The streams
// that are not absent have a sample at its time.
const heartbeatID = 0

// copyTo returns r with its buckets in an arena, so that it outlasts its block.
func (r Row) copyTo(a *traffic.Arena) Row {
	r.Packed = a.Copy(r.Packed)
	return r
}

// IsHeartbeat reports whether r only shows that its process has exported.
func (r *Row) IsHeartbeat() bool { return r.attrSet == heartbeatID }
