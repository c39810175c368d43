package traces

import (
	"math/bits"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/telemetry/traces/internal/block"
)

// verdict is what became of a trace: the number of the rule that decided, or
// noRule, and whether it is kept.
type verdict struct {
	rule uint8
	kept bool
}

const noRule = maxRules

// judge decides a trace of which the spans so far fulfil the rules in bits.
func (rs Rules) judge(id pcommon.TraceID, matched uint64) verdict {
	if matched == 0 {
		return verdict{noRule, true}
	}
	first := uint8(bits.TrailingZeros64(matched))
	return verdict{first, inShare(id, rs[first].Share)}
}

func (rs Rules) name(v verdict) string {
	if v.rule == noRule {
		return unmatched
	}
	return rs[v.rule].Name
}

// verdicts knows the traces under decision and the verdicts of the latest. Its
// owner guards it.
type verdicts struct {
	rules Rules
	// pending has the rules that each undecided trace is of so far. It has no more
	// traces than the undecided blocks.
	pending map[pcommon.TraceID]uint64
	// recent are the latest verdicts, which spans that come late follow, in two
	// generations.
	recent, older map[pcommon.TraceID]verdict
	rotated       time.Time // when done was begun
}

// Verdicts are remembered until maxVerdicts newer ones are known or maxVerdictAge is
// over, and at least for two windows: about 60 bytes each.
const (
	maxVerdicts   = 250_000
	maxVerdictAge = 10 * time.Minute
)

func newVerdicts(rules Rules) *verdicts {
	return &verdicts{rules: rules, pending: map[pcommon.TraceID]uint64{}, recent: map[pcommon.TraceID]verdict{}}
}

// known returns the verdict of a trace that has one.
func (d *verdicts) known(id pcommon.TraceID) (verdict, bool) {
	if v, ok := d.recent[id]; ok {
		return v, true
	}
	v, ok := d.older[id]
	return v, ok
}

// observe takes the spans of b from number from on and returns how many of them come
// late, by whether their trace was kept.
func (d *verdicts) observe(b *block.Block, from int) (lateKept, lateDropped int) {
	for i := from; i < b.Len(); i++ {
		s := b.Span(i)
		id := s.TraceID()
		v, ok := d.known(id)
		if !ok {
			d.pending[id] |= d.rules.matches(s)
			continue
		}
		d.recent[id] = v // as young again as the span that will ask for it
		if v.kept {
			lateKept++
		} else {
			lateDropped++
		}
	}
	return lateKept, lateDropped
}

// decide returns the verdict of a trace. fresh says that it was given now.
func (d *verdicts) decide(id pcommon.TraceID) (v verdict, fresh bool) {
	if v, ok := d.known(id); ok {
		return v, false
	}
	v = d.rules.judge(id, d.pending[id])
	delete(d.pending, id)
	d.recent[id] = v
	return v, true
}

// expire lets old verdicts go.
func (d *verdicts) expire(now time.Time, window time.Duration) {
	age := now.Sub(d.rotated)
	if age < max(2*window, time.Minute) || len(d.recent) < maxVerdicts && age < maxVerdictAge {
		return
	}
	d.older, d.recent, d.rotated = d.recent, make(map[pcommon.TraceID]verdict, len(d.recent)), now
}
