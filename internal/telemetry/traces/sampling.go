package traces

import (
	"fmt"
	"slices"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// Sampling decides which traces are kept once enough of their spans have come
// (tail sampling). The zero value keeps all and costs nothing.
//
// Undecided spans are durable within a second, appear in queries, and survive a
// crash. An acknowledged span is dropped only by a rule, and the drop is counted.
// ADR 4 gives the reasons.
type Sampling struct {
	Rules Rules
	// Window is the time from a trace's first span to its decision, which may
	// come up to a quarter of it later. Spans that come after it follow the
	// decision. Longer means fewer late spans and more memory. Default 10 s.
	Window time.Duration
	// MaxBytes limits the memory of undecided spans, at about 300 bytes each. Beyond
	// it the oldest are decided early. At twice the limit, which takes a stalled
	// disk, spans are refused as retryable. Default 256 MiB.
	MaxBytes int64
}

// DefaultSampling returns the default window and memory limit, without rules.
func DefaultSampling() Sampling { return Sampling{Window: 10 * time.Second, MaxBytes: 256 << 20} }

func (s Sampling) withDefaults() Sampling {
	d := DefaultSampling()
	if s.Window <= 0 {
		s.Window = d.Window
	}
	if s.MaxBytes <= 0 {
		s.MaxBytes = d.MaxBytes
	}
	return s
}

// undecided is an immutable block that awaits the sampling decision. It is both in
// memory and on disk under key.
type undecided struct {
	*block.Block
	key   []byte
	since time.Time
	bytes int64
}

// writeUndecided writes and syncs a block that awaits the sampling decision.
func (s *Store) writeUndecided(sb *sealingBlock) (u *undecided, err error) {
	data := block.Encode(nil, sb.Block)
	s.commits.Lock()
	defer s.commits.Unlock()
	defer recoverPebble(&err)
	now := s.o.now()
	k := seqKey(partitionOf(now), kindUndecided, s.nextUndecided)
	if err := s.db.Set(k, data, pebble.Sync); err != nil {
		return nil, err
	}
	s.nextUndecided++
	return &undecided{sb.Block, k, now, int64(sb.Size())}, nil
}

// restoreUndecided reads the undecided blocks that the last run left on disk, and
// restarts their window.
func (s *Store) restoreUndecided() error {
	s.undecided, s.undecidedBytes, s.verdicts = nil, 0, newVerdicts(s.o.Sampling.Rules)
	return s.restore(kindUndecided, func(hour partition, seq uint32, b *block.Block) {
		s.nextUndecided = max(s.nextUndecided, seq+1)
		s.verdicts.observe(b, 0)
		u := &undecided{b, seqKey(hour, kindUndecided, seq), s.o.now(), int64(b.Size())}
		s.undecided = append(s.undecided, u)
		s.undecidedBytes += u.bytes
	})
}

// due returns the blocks to decide now, oldest first. early is how many of them are
// due only because memory is short.
func due(all []*undecided, now time.Time, o Sampling) (ready []*undecided, early int) {
	var bytes int64
	for _, u := range all {
		bytes += u.bytes
	}
	for _, u := range all {
		old := now.Sub(u.since) >= o.Window || len(o.Rules) == 0
		if !old && bytes <= o.MaxBytes {
			break
		}
		if !old {
			early++
		}
		ready, bytes = append(ready, u), bytes-u.bytes
	}
	return ready, early
}

// decide gives a verdict to every trace in the blocks that are due. It writes the
// kept spans and deletes those blocks in one atomic, synced batch. To produce large
// blocks it runs at most every quarter window, unless memory is short or the rules
// were removed.
func (s *Store) decide() error {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	now := s.o.now()
	s.mu.Lock()
	ready, early := due(s.undecided, now, s.o.Sampling)
	rest := now.Sub(s.decided) < min(s.o.Sampling.Window/4, 5*time.Second)
	if len(ready) == 0 || rest && early == 0 && len(s.o.Sampling.Rules) > 0 {
		s.mu.Unlock()
		return nil
	}
	s.decided = now
	keep := make([][]bool, len(ready))
	tally := map[verdict]*verdictCount{}
	for i, u := range ready {
		keep[i] = make([]bool, len(u.Traces()))
		of := make([]*verdictCount, len(u.Traces()))
		for t, id := range u.Traces() {
			v, fresh := s.verdicts.decide(id)
			keep[i][t] = v.kept
			r := tally[v]
			if r == nil {
				r = &verdictCount{}
				tally[v] = r
			}
			of[t] = r
			if fresh {
				r.traces++
			}
		}
		for j := range u.Len() {
			of[u.Span(j).Trace()].spans++
		}
	}
	s.verdicts.expire(now, s.o.Sampling.Window)
	s.mu.Unlock()

	out := []*block.Block{block.New()}
	for i, u := range ready {
		last := out[len(out)-1]
		last.CopyTraces(u.Block, keep[i])
		if isFull(last) {
			out = append(out, block.NewAfter(last))
		}
	}
	out = slices.DeleteFunc(out, func(b *block.Block) bool { return b.Len() == 0 })
	small, err := s.commit(out, ready)
	if err != nil {
		s.meters.failed.Inc()
		return fmt.Errorf("write the sampled spans of %d blocks: %w", len(ready), err)
	}
	s.mu.Lock()
	s.undecided = slices.DeleteFunc(s.undecided, func(u *undecided) bool {
		gone := slices.Contains(ready, u)
		if gone {
			s.undecidedBytes -= u.bytes
		}
		return gone
	})
	s.gatherLocked(small)
	s.mu.Unlock()
	if len(s.o.Sampling.Rules) > 0 {
		s.meters.sampling.count(tally, early)
	}
	return nil
}

// verdictCount counts the traces and spans with one verdict.
type verdictCount struct{ traces, spans int }

// samplingMeters are the metrics of sampling.
type samplingMeters struct {
	early         *metrics.Counter
	late          map[bool]*metrics.Counter // by whether the trace was kept
	traces, spans map[verdict]*metrics.Counter
}

func verdictLabel(kept bool) string {
	if kept {
		return "kept"
	}
	return "dropped"
}

func newSamplingMeters(set *metrics.Set, rules Rules) samplingMeters {
	m := samplingMeters{late: map[bool]*metrics.Counter{}, traces: map[verdict]*metrics.Counter{}, spans: map[verdict]*metrics.Counter{}}
	if len(rules) == 0 {
		return m
	}
	m.early = set.GetOrCreateCounter("binnacle_traces_sampling_early_blocks_total")
	for _, kept := range []bool{true, false} {
		m.late[kept] = set.GetOrCreateCounter(fmt.Sprintf("binnacle_traces_sampling_late_spans_total{verdict=%q}", verdictLabel(kept)))
		for i := range len(rules) + 1 {
			v := verdict{uint8(i), kept}
			if i == len(rules) {
				v.rule = noRule
			}
			if v.rule == noRule && !kept {
				continue // a trace without a rule is always kept
			}
			labels := fmt.Sprintf("{rule=%q,verdict=%q}", rules.name(v), verdictLabel(kept))
			m.traces[v] = set.GetOrCreateCounter("binnacle_traces_sampling_traces_total" + labels)
			m.spans[v] = set.GetOrCreateCounter("binnacle_traces_sampling_spans_total" + labels)
		}
	}
	return m
}

// count adds a committed round of decisions to the metrics.
func (m *samplingMeters) count(tally map[verdict]*verdictCount, early int) {
	for v, r := range tally {
		m.traces[v].Add(r.traces)
		m.spans[v].Add(r.spans)
	}
	m.early.Add(early)
}
