package otlp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

// memoryWait is how long a request may wait for memory. It is below stallTime, so that its body does not seem to stall.
const memoryWait = 3 * time.Second

// A share is the part of the budget that one request holds.
type share struct {
	membudget.Share
	r     *Receiver
	sig   signal
	owner membudget.Owner
}

// openShare returns an empty share. The caller must release it.
func (r *Receiver) openShare(from Sender, sig signal) *share {
	class := membudget.Spans
	if sig == metricsSignal {
		class = membudget.Counts
	}
	owner := membudget.Owner{Addr: from.Peer.Addr(), Name: from.Header("User-Agent")}
	return &share{*r.o.Budget.Open(class, owner), r, sig, owner}
}

// stored returns the memory that a body takes until it is stored, apart from its decoded form.
// The store of spans copies their text, and then packs it.
func (s *share) stored(body []byte) int64 {
	if s.sig == metricsSignal {
		return int64(len(body))
	}
	return 3 * int64(len(body))
}

// grow raises the share to n bytes, or refuses the request as retryable.
func (s *share) grow(ctx context.Context, n int64) error {
	waited, err := s.Grow(ctx, n, memoryWait)
	if waited > 0 {
		s.r.meters.waits.Update(waited.Seconds())
	}
	if !membudget.IsBusy(err) || errors.Is(err, membudget.ErrSlow) {
		return err
	}
	s.r.meters.busy.decoding.Inc()
	s.reportLargest()
	return refuseBusy("%w", err)
}

// reportLargest names the sender that has the memory which this request lacks, unless that is its own.
func (s *share) reportLargest() {
	largest, bytes, ok := s.r.o.Budget.Largest()
	if !ok || largest == s.owner {
		return
	}
	_, room := s.r.o.Budget.Exports()
	s.r.o.Refused(Refused{
		Peer: largest.Addr, UserAgent: largest.Name, Reason: api.ReasonHoldsUp,
		Message: fmt.Sprintf("its exports took %d of the %d MiB for requests in progress, so others were asked to try again: "+
			"send smaller batches, or fewer at once", bytes>>20, room>>20),
	})
}

// whileReading runs read, which waits for the sender. If the sender is slow and others wait, end makes read return.
func (s *share) whileReading(read func() ([]byte, error), end func(error)) ([]byte, error) {
	s.r.reading.Add(1)
	defer s.r.reading.Add(-1)
	_ = s.Yield(end) // Nobody can have ended an empty share.
	body, err := read()
	if errors.Is(s.Yield(nil), membudget.ErrSlow) {
		s.r.meters.busy.slow.Inc()
		return nil, &refusal{reason: holdsUp, retry: time.Second, err: errSlow}
	}
	return body, err
}

var errSlow = errors.New("the export arrived slowly, and was ended because others waited for its place: " +
	"use a faster connection, or smaller batches")
