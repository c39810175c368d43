package traces

import (
	"context"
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
)

// truncation says what an answer leaves out.
type truncation struct {
	scan  bool // spans older than the newest maxScan
	spans bool // traces that would make it too large
	// excerpts are the traces of which it has a part.
	excerpts []pcommon.TraceID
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
		out = append(out, fmt.Sprintf("the response reached its limit of %d MiB%s: older traces are missing; request fewer traces", o.maxWeight()>>20, c.where()))
	}
	for _, id := range c.excerpts {
		out = append(out, fmt.Sprintf("trace %s is too large to be read whole, so only its newest requests are here; a client may be repeating one traceparent header", id))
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
	r := reading{Store: s, hint: anyTime, matcher: m}
	if err := r.read(ctx, best.ids()); err != nil {
		return nil, left, err
	}
	left.spans, left.excerpts = r.isFull, r.excerpts
	best.unread = max(best.unread, r.stoppedAt)
	if r.isFull {
		best.unread = max(best.unread, best.starts[r.next])
	}
	if best.unread > 0 {
		left.at = pcommon.Timestamp(best.unread).AsTime()
	}
	if left.scan || left.spans || len(left.excerpts) > 0 {
		s.meters.truncated.Inc()
	}
	return r.found, left, nil
}
