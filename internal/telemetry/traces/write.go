package traces

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Limits of the open block. Larger blocks compress better but are slower to read.
// Below 30,000 spans a second, the periodic flush closes a block first.
const (
	maxBlockSpans = 16 << 10
	maxBlockBytes = 8 << 20
)

func isFull(b *block.Block) bool { return b.Len() >= maxBlockSpans || b.Size() >= maxBlockBytes }

// maxSealing bounds the blocks that wait to be written when the disk does not
// keep up.
const maxSealing = 8

// sealingBlock is a block on its way to the disk.
type sealingBlock struct {
	*block.Block
	busy   bool       // someone is writing it; guarded by Store.mu
	merged *gathering // set if the block was merged from parts
}

// hasStalled reports whether nobody writes the block, as after a failure.
func (b *sealingBlock) hasStalled() bool { return !b.busy }

// ErrBehind means that the store refuses writes until it has written the spans that it has. It matches
// ErrReadOnly too.
var ErrBehind error = behindError{}

type behindError struct{}

func (behindError) Error() string {
	return "the trace store is behind, because spans arrive faster than the manager's CPU and disk take them"
}

func (behindError) Is(target error) bool { return target == ErrReadOnly }

// WriteTraces stores the spans of t. They are readable at once and durable within
// one second. Spans without a trace or span ID are rejected, and message says so. It
// keeps no reference to t.
//
// An error with a method RetryAfter says that nothing was kept and that the
// same batch may be sent again: the disk is full or the store overloaded.
func (s *Store) WriteTraces(ctx context.Context, _ binnacle.Origin, t *wire.Traces) (rejected int, message string, err error) {
	if err := ctx.Err(); err != nil {
		return 0, "", err
	}
	s.life.RLock() // Close waits for any block that this call fills
	defer s.life.RUnlock()
	full, invalid, err := s.append(t)
	if err != nil {
		s.meters.refused.Add(t.Spans())
		return 0, "", err
	}
	s.meters.written.Add(t.Spans() - invalid)
	if invalid > 0 {
		s.meters.invalid.Add(invalid)
		message = "spans without trace id or span id are not kept"
	}
	if full != nil {
		s.sealFor(ctx, full)
	}
	return invalid, message, nil
}

// sealFor writes the block that a sender has filled, and makes the sender wait as
// backpressure. The wait ends early if the disk is full or ctx ends. An error is not
// the sender's: the spans stay in memory, and the next flush tries again.
func (s *Store) sealFor(ctx context.Context, full *sealingBlock) {
	s.mu.RLock()
	halted := s.halted
	s.mu.RUnlock()
	defer s.meters.sealWait.UpdateDuration(time.Now())
	done := make(chan struct{})
	s.sealers.Go(func() {
		defer close(done)
		if err := s.seal(full); err != nil {
			s.log.Error("could not write spans; will retry", "err", err)
		}
	})
	select {
	case <-done:
	case <-halted:
	case <-ctx.Done():
	}
}

// append adds t to the open block and, if that is full, starts another and
// returns the full one, marked busy.
func (s *Store) append(t *wire.Traces) (full *sealingBlock, invalid int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, 0, retryable{errClosed}
	case s.full:
		return nil, 0, retryable{fmt.Errorf("%w: less than %d bytes are free in %s", ErrReadOnly, s.o.MinFreeBytes, s.o.Dir)}
	case len(s.sealing) >= maxSealing && !slices.ContainsFunc(s.sealing, (*sealingBlock).hasStalled):
		return nil, 0, retryable{ErrBehind}
	case len(s.sealing) >= maxSealing:
		return nil, 0, retryable{fmt.Errorf("%w: %d blocks are waiting to be written", ErrReadOnly, len(s.sealing))}
	case s.undecidedBytes > 2*s.o.Sampling.MaxBytes:
		return nil, 0, retryable{fmt.Errorf("%w: %d bytes of sampled spans are waiting to be written", ErrReadOnly, s.undecidedBytes)}
	}
	from := s.open.Len()
	invalid = s.open.Append(t)
	if len(s.o.Sampling.Rules) > 0 {
		kept, dropped := s.verdicts.observe(s.open, from)
		s.meters.sampling.late[true].Add(kept)
		s.meters.sampling.late[false].Add(dropped)
	}
	if isFull(s.open) {
		full = s.rotateLocked()
		full.busy = true
	}
	return full, invalid, nil
}

// rotateLocked queues the open block for writing, starts a new one, and returns the
// queued one. It returns nil if the open block is empty.
func (s *Store) rotateLocked() *sealingBlock {
	if s.open.Len() == 0 {
		return nil
	}
	sb := &sealingBlock{Block: s.open}
	s.sealing = append(s.sealing, sb)
	s.open = block.NewAfter(s.open)
	return sb
}

// flush writes the open block, all queued blocks that are not busy, and the gathered
// block if it is due.
func (s *Store) flush() error {
	s.mu.Lock()
	s.rotateLocked()
	if s.gathering.due(s.o.now()) {
		s.rotateGatheringLocked()
	}
	var mine []*sealingBlock
	for _, sb := range s.sealing {
		if !sb.busy {
			sb.busy = true
			mine = append(mine, sb)
		}
	}
	s.mu.Unlock()
	var errs []error
	for _, sb := range mine {
		errs = append(errs, s.seal(sb))
	}
	return errors.Join(errs...)
}

// retryable marks an error as temporary.
type retryable struct{ error }

func (e retryable) Unwrap() error { return e.error }

// RetryAfter says when to try again.
func (retryable) RetryAfter() time.Duration { return 5 * time.Second }
