package rowstore

import (
	"errors"
	"math"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// Export describes what one process has sent at once.
type Export struct {
	Sender
	Revision binnacle.Revision
	// Time is the time of its points, and Start the earliest of their start times, or 0.
	Start, Time int64
	// Shift is what has been added to those times to correct the sender's clock.
	Shift int64
	// ServiceName and Version are those of its resource.
	ServiceName, Version string
	// AddressKey finds its sender in DB.Addresses.
	AddressKey addresses.Key
	// Readmitted is when the node got a new ID. What its streams had by then is counted under the old one.
	Readmitted int64
	// Continues is up to when the process was counted elsewhere, if Writer.Last will give its points of then.
	Continues int64
	// Budget may be nil if all points are hidden.
	Budget Budget
	// IsKrakenD says that it is in the dialect of a stock KrakenD.
	IsKrakenD bool
	// IsEmpty says that it has no points at all.
	IsEmpty bool
	// Service says that the sender is no gateway.
	Service bool
	// Unstored says that only the follower is to count the export, because the disk is full.
	Unstored bool
}

// A Budget limits the streams of a sender. It must be comparable.
type Budget interface {
	// Admit returns an error if there is no room for one more.
	Admit() error
	// Add changes their number.
	Add(streams int)
}

type unlimited struct{}

func (unlimited) Admit() error { return nil }
func (unlimited) Add(int)      {}

// Inherited is a point that was stored elsewhere.
type Inherited struct {
	Time int64
	// Number is the value of a counter, or the sum of a histogram.
	Number float64
	traffic.Packed

	// former is the stream of the point, if an earlier process of this store had it.
	former formerStream
}

// SetHistogram sets the count and the buckets.
func (p *Inherited) SetHistogram(v *traffic.Value) { p.Packed = new(traffic.Arena).Pack(v) }

// Units returns a sum or a counter as a Value has it, and whether that loses no more than AttrSet.Micro allows.
func Units(v float64, micro bool) (n uint64, exact bool) {
	if micro {
		v = math.Round(v * 1e6)
	}
	if !(math.Abs(v) < 1<<62) {
		return 0, false
	}
	return uint64(int64(v)), v == math.Trunc(v)
}

var (
	// ErrCollision says that an export has two points for one series and time.
	ErrCollision = errors.New("two points have the same series and time")
	// ErrFull is wrapped by the error for an attribute set or process beyond Options.MaxNames.
	ErrFull = errors.New("the store of traffic is at its limit")
)
