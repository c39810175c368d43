package telemetry

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/binnacle-project/binnacle"
)

// A manager counts all that an export adds for the revision in its header. A request can outlast its revision, so its
// counts wait for an export of their own. They need no series of their own, whose number would grow with each swap.

// closed stands for no revision.
const closed = math.MaxUint64

// A ledger lets the counts of one revision into the instruments, and keeps those of others back. A nil ledger lets all
// in. It is safe for concurrent use.
type ledger struct {
	open atomic.Uint64

	mu        sync.Mutex // guards what follows, and orders the changes of open
	postponed map[binnacle.Revision][]func()
}

// takes reports whether counts of a revision may be recorded now. It is on the path of each request.
func (l *ledger) takes(r binnacle.Revision) bool { return l == nil || l.open.Load() == uint64(r) }

// postpone calls record once the ledger is open for a revision.
func (l *ledger) postpone(r binnacle.Revision, record func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.takes(r) {
		record()
		return
	}
	if l.postponed == nil {
		l.postponed = map[binnacle.Revision][]func(){}
	}
	l.postponed[r] = append(l.postponed[r], record)
}

// switchTo opens the ledger for a revision, or for none, and records what has waited for that. It returns the former one.
func (l *ledger) switchTo(r binnacle.Revision) (former binnacle.Revision) {
	l.mu.Lock()
	defer l.mu.Unlock()
	former = binnacle.Revision(l.open.Swap(uint64(r)))
	for _, record := range l.postponed[r] {
		record()
	}
	delete(l.postponed, r)
	return former
}

// waiting returns the revisions with postponed counts, in order.
func (l *ledger) waiting() []binnacle.Revision {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.postponed))
}

// count calls record(into, what) for the revision of a scope. It allocates nothing unless that must wait.
func count[Into, What any](s *Scope, record func(Into, What), into Into, what What) {
	if s.t.ledger.takes(s.o.Revision) {
		record(into, what)
	} else {
		s.t.ledger.postpone(s.o.Revision, func() { record(into, what) })
	}
}

// A timing is the duration of a request or a call, with the span that can be its exemplar.
type timing struct {
	took time.Duration
	span trace.SpanContext
}

func (s *Scope) record(into *series, took time.Duration, sc trace.SpanContext) {
	count(s, func(into *series, t timing) { into.record(t.took.Seconds(), t.span) }, into, timing{took, sc})
}

func (s *Scope) increment(counter *atomic.Int64) {
	count(s, func(counter *atomic.Int64, n int64) { counter.Add(n) }, counter, 1)
}
