package metrics

import (
	"fmt"
	"sync/atomic"

	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Two points of one request can fall on the same series and time, for example by the
// attributes a.b and a_b. The TSDB would take both, and drop the second at the commit
// without an error. This file finds them first, so that the sender is told.

var errCollision = fmt.Errorf("two points of one request: %w", storage.ErrDuplicateSampleForTimestamp)

// A mark holds a batch's number above markTimeBits, and a time in Unix ms below.
const markTimeBits = 44

var batchNumbers atomic.Uint64

// claims are the samples of one batch. Nearly every series has only one, which its mark
// records. The map is for series with several.
type claims struct {
	batch uint64 // its number, shifted as in a mark
	more  map[claim]bool
}

type claim struct {
	series *Series
	mark   uint64
}

func newClaims() claims { return claims{batch: batchNumbers.Add(1) << markTimeBits} }

// add returns errCollision if the batch already has a sample of s at dp's time. Deltas
// are exempt, because they add up and have their own check for repeats.
func (c *claims) add(fam *family, s *Series, dp *wire.Point) error {
	if fam.key.kind.delta() {
		return nil
	}
	mark := c.batch | uint64(millis(dp.Time))
	before := s.mark.Swap(mark)
	if (before^mark)>>markTimeBits != 0 {
		return nil
	}
	if c.more == nil {
		c.more = map[claim]bool{}
	}
	c.more[claim{s, before}] = true
	if c.more[claim{s, mark}] {
		return errCollision
	}
	return nil
}
