package traces

import (
	"math/bits"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// verdict is the sampling decision for a trace: the index of the deciding rule, or
// noRule, and whether the trace is kept.
type verdict struct {
	rule uint8
	kept bool
}

const noRule = maxRules

// evidence is what the spans of a trace have shown so far.
type evidence struct {
	matched uint64 // a bit for each rule
	notable bool   // a request failed or was slow
}

// add returns e with what s shows.
func (e evidence) add(rs Rules, s block.Span) evidence {
	return evidence{e.matched | rs.matches(s), e.notable || notable(s)}
}

// judge returns the verdict for a trace. The first rule that matches decides, but a notable
// trace is dropped only by the first explicit one.
func (rs Rules) judge(id pcommon.TraceID, e evidence) verdict {
	if e.matched == 0 {
		return verdict{noRule, true}
	}
	first := uint8(bits.TrailingZeros64(e.matched))
	if kept := inShare(id, rs[first].Share); kept || !e.notable {
		return verdict{first, kept}
	}
	for i, r := range rs {
		if r.explicit && e.matched&(1<<i) != 0 {
			return verdict{uint8(i), inShare(id, r.Share)}
		}
	}
	return verdict{first, true}
}

func (rs Rules) name(v verdict) string {
	if v.rule == noRule {
		return unmatched
	}
	return rs[v.rule].Name
}

// verdicts tracks undecided traces and remembers recent decisions. Store.mu guards
// it.
type verdicts struct {
	rules Rules
	// pending has the undecided traces. The undecided blocks bound its size.
	pending map[pcommon.TraceID]evidence
	// recent and older are two generations of verdicts, which late spans follow.
	recent, older map[pcommon.TraceID]verdict
	rotated       time.Time // when recent was started
}

// A generation of verdicts ends at maxVerdicts entries or after maxVerdictAge, but
// lasts at least two windows. A verdict takes about 60 bytes.
const (
	maxVerdicts   = 250_000
	maxVerdictAge = 10 * time.Minute
)

func newVerdicts(rules Rules) *verdicts {
	return &verdicts{rules: rules, pending: map[pcommon.TraceID]evidence{}, recent: map[pcommon.TraceID]verdict{}}
}

// known returns the verdict of a trace that has one.
func (d *verdicts) known(id pcommon.TraceID) (verdict, bool) {
	if v, ok := d.recent[id]; ok {
		return v, true
	}
	v, ok := d.older[id]
	return v, ok
}

// observe matches the spans of b against the rules, starting at index from. It
// counts the spans whose trace was already decided.
func (d *verdicts) observe(b *block.Block, from int) (lateKept, lateDropped int) {
	for i := from; i < b.Len(); i++ {
		s := b.Span(i)
		id := s.TraceID()
		v, ok := d.known(id)
		if !ok {
			d.pending[id] = d.pending[id].add(d.rules, s)
			continue
		}
		if !v.kept && notable(s) { // a slow request ends long after its first call
			v = d.rules.judge(id, evidence{matched: 1 << v.rule}.add(d.rules, s))
		}
		d.recent[id] = v // keep the verdict until this span's block is decided
		if v.kept {
			lateKept++
		} else {
			lateDropped++
		}
	}
	return lateKept, lateDropped
}

// decide returns the verdict of a trace. fresh is true if this call made it.
func (d *verdicts) decide(id pcommon.TraceID) (v verdict, fresh bool) {
	if v, ok := d.known(id); ok {
		return v, false
	}
	v = d.rules.judge(id, d.pending[id])
	delete(d.pending, id)
	d.recent[id] = v
	return v, true
}

// expire drops the older generation of verdicts when it is due.
func (d *verdicts) expire(now time.Time, window time.Duration) {
	age := now.Sub(d.rotated)
	if age < max(2*window, time.Minute) || len(d.recent) < maxVerdicts && age < maxVerdictAge {
		return
	}
	d.older, d.recent, d.rotated = d.recent, make(map[pcommon.TraceID]verdict, len(d.recent)), now
}
