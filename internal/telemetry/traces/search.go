package traces

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

const (
	defaultLimit = 20
	// maxScan limits the spans that one search reads, to about three CPU seconds.
	// That is enough for any search that the indexes narrow down.
	maxScan = 32 << 20
	// maxAnswerSpans limits the spans in one answer to what a browser can draw. Each
	// is about a kilobyte of JSON.
	maxAnswerSpans = 200_000
)

// truncation says what an answer leaves out.
type truncation struct {
	scan  bool // spans older than the newest maxScan
	spans bool // traces that would make it more than maxAnswerSpans
	// at is the time before which a search may lack traces. It is zero for a lookup by ids.
	at time.Time
}

// where returns the words that say where a search has stopped, or "".
func (c truncation) where() string {
	if c.at.IsZero() {
		return ""
	}
	return " at " + jaegerapi.StopText(c.at)
}

// warnings explains the truncation to the user.
func (c truncation) warnings(o Options) (out []string) {
	if c.scan {
		out = append(out, fmt.Sprintf("the search stopped%s, after %d spans: older traces may be missing; end the range there", c.where(), maxScan))
	}
	if c.spans {
		out = append(out, fmt.Sprintf("the response reached its limit of %d spans%s: older traces are missing; request fewer traces", o.maxAnswerSpans, c.where()))
	}
	return out
}

// search is Search, and also reports how the result was truncated.
func (s *Store) search(ctx context.Context, q Query) (found []ptrace.Traces, left truncation, err error) {
	if err := s.beginQuery(); err != nil {
		return nil, left, err
	}
	defer s.endQuery()
	defer s.meters.query.UpdateDuration(time.Now())
	if q.Limit <= 0 {
		q.Limit = defaultLimit
	}
	q.Limit = min(q.Limit, jaegerapi.MaxTraces)
	m := block.NewMatcher(block.Query{
		Service: q.Service, ExcludeService: q.ExcludeService, Operation: q.Operation, Tags: q.Tags,
		Start: clampTime(q.Start), End: clampTime(q.End), MinDuration: q.MinDuration, MaxDuration: q.MaxDuration,
	})
	best := newNewest(q.Limit)

	s.mu.RLock()
	for _, b := range s.growingLocked() {
		b.Search(m, best.add)
	}
	frozen := s.frozenLocked()
	s.mu.RUnlock()
	for _, b := range frozen {
		if first, last := b.Starts(); m.Overlaps(first, last) && best.wants(last) {
			b.Search(m, best.add)
		}
	}
	best.trim()
	left.scan, err = s.searchDisk(ctx, m, best)
	if err != nil {
		return nil, left, fmt.Errorf("search traces: %w", err)
	}
	ids := best.ids()
	found, left.spans, err = s.traceAll(ctx, ids, anyTime)
	if left.spans {
		best.unread = max(best.unread, best.starts[ids[len(found)]])
	}
	if best.unread > 0 {
		left.at = pcommon.Timestamp(best.unread).AsTime()
	}
	if left != (truncation{}) {
		s.meters.truncated.Inc()
	}
	return found, left, err
}

// byID returns the traces that exist among ids. full reports that some did not fit
// into the answer.
func (s *Store) byID(ctx context.Context, ids []pcommon.TraceID, w timeHint) (found []ptrace.Traces, full bool, err error) {
	if err := s.beginQuery(); err != nil {
		return nil, false, err
	}
	defer s.endQuery()
	defer s.meters.query.UpdateDuration(time.Now())
	return s.traceAll(ctx, ids, w)
}

// traceAll returns the traces that exist among ids, until the answer is full. It
// always includes the first.
func (s *Store) traceAll(ctx context.Context, ids []pcommon.TraceID, w timeHint) (found []ptrace.Traces, full bool, err error) {
	spans := 0
	for rest := ids; len(rest) > 0; rest = rest[len(ids):] {
		// Each go inflates its blocks again, so it takes as many traces as those before suggest.
		atOnce := max(tracesAtOnce, spansAtOnce*len(found)/max(spans, 1))
		ids = rest[:min(len(rest), atOnce)]
		blocks, ok, err := s.blocksOf(ctx, ids, w, s.o.maxAnswerSpans)
		if err != nil {
			return nil, false, err
		}
		for i, id := range ids {
			var td ptrace.Traces
			if ok {
				td, err = assemble(blocks[i], id)
			} else { // too many spans to hold at once
				td, err = s.trace(ctx, id, w)
			}
			if errors.Is(err, ErrNotFound) {
				continue
			}
			if err != nil {
				return nil, false, err
			}
			if spans += td.SpanCount(); spans > s.o.maxAnswerSpans && len(found) > 0 {
				return found, true, nil
			}
			found = append(found, td)
		}
	}
	return found, false, nil
}

// The blocks of at least tracesAtOnce traces are read in one go, and of more while they have about spansAtOnce spans.
const tracesAtOnce, spansAtOnce = 20, 5000
