package increases

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Timeline is what is known of the exports of one process. It finds the exports that are missing.
type Timeline struct {
	// First, Before and Newest are the times of the first export to arrive, of the last but one, and
	// of the last.
	First, Before, Newest int64
	// Doubt is a time before which the streams may have counted more than the store knows.
	Doubt int64
	// OfNode says that the process is a worker of a node.
	OfNode bool
	// Shared says that replicas have sent under the labels of the process.
	Shared bool
	// Sparse says that the process has left out unchanged points.
	Sparse bool
	// EarlierInterval is the interval before the last one, or 0. It is not kept for nodes.
	EarlierInterval int64
	// earlierPause is that interval if it was longer than MaxInterval. It is not stored.
	earlierPause int64
	// Resumed is the time of the first export after the store was closed, or 0. It is not stored.
	Resumed int64
	// Gaps are in the order of time.
	Gaps []Gap
}

// A Gap is a time between two exports of a process in which other exports are missing.
//
// After a long outage a node sends its newest export first, and then its spool. The export after the gap
// tells how many requests there were, but not when. So while the gap is open, that increase is
// pending, and each late export takes its part. What is left when the gap closes is spread over it.
// A closed gap only tells late deltas from repeated ones.
type Gap struct {
	From, To int64
	Open     bool
	// ForParts says that no export is missing, but further parts of the export at To may come. It is not stored.
	ForParts bool
}

// An Arrival places one export among the others of its process.
type Arrival struct {
	// Previous is the time of the export before it, or 0 if that is unknown.
	Previous int64
	// IsFurtherPart says that a part of the export has arrived before. A node does not split its exports.
	IsFurtherPart bool
	// FillsGap says that the export was missing.
	FillsGap bool
	// SpreadUntil is the end of that gap if it had been closed, and so its requests spread. Otherwise it is 0.
	SpreadUntil int64
}

const (
	// ExportSkew is tally.ExportSkew in milliseconds.
	ExportSkew = int64(tally.ExportSkew / time.Millisecond)
	// MaxInterval is the longest regular time between two exports. It is the lookback of PromQL,
	// beyond which a sender's series would have holes.
	MaxInterval = 5 * traffic.Minute
	// sdkInterval is the default export interval of the OpenTelemetry SDKs.
	sdkInterval = traffic.Minute
	// A gap up to minGap has no room for a missing export.
	minGap = traffic.Step * 3 / 2
	// MaxGaps bounds the gaps of a process, and keptGaps the gaps that remain when all are closed.
	MaxGaps, keptGaps = 64, 8
)

// HasInterval reports whether the process has exported more than once.
func (t *Timeline) HasInterval() bool { return t.Before >= t.First }

// Interval returns the usual time between two exports, or 0 if that is not known. It is the only estimate of
// a sender's interval.
func (t *Timeline) Interval() int64 {
	last := t.Newest - t.Before
	wasFilledLate := len(t.Gaps) > 0 && t.Gaps[len(t.Gaps)-1].From > t.Before
	followsGap := wasFilledLate || (t.Waits() && !t.AwaitsParts())
	switch {
	case !t.HasInterval():
		return 0
	case t.hasJustResumed():
		return t.EarlierInterval
	case last > MaxInterval: // One such pause is an outage, and two in a row are an interval.
		return min(last, t.earlierPause)
	case followsGap:
		return 0
	}
	// A sender that is no node exports early when it stops, and goes on under the same labels. So
	// one short interval says nothing.
	return max(last, t.EarlierInterval)
}

// hasJustResumed reports whether the store was closed between the last two exports of a sender that is no node.
// That time is no interval.
func (t *Timeline) hasJustResumed() bool {
	return !t.OfNode && t.Before < t.Resumed && t.Resumed <= t.Newest && t.EarlierInterval != 0
}

// Patience returns the longest time between two exports that has no export missing. That is one and
// a half intervals.
func (t *Timeline) Patience() int64 {
	interval := t.Interval()
	switch {
	case interval != 0 && interval <= MaxInterval:
	case t.OfNode:
		interval = traffic.Step
	default:
		interval = sdkInterval
	}
	return max(interval*3/2, minGap)
}

// ExpectedWithin returns how long the next export may take.
func (t *Timeline) ExpectedWithin() int64 {
	if t.OfNode || t.HasInterval() || t.lastInterval() == 0 {
		return t.Patience()
	}
	return max(t.lastInterval()*3/2, minGap)
}

// lastInterval returns the time between the last two exports, or 0 if that is no regular interval. An SDK
// makes its first export one interval after its start, so that time stands in until the second export.
func (t *Timeline) lastInterval() int64 {
	const longestGuess = 2 * sdkInterval // A longer time more likely means that the sender was idle.
	interval := t.Newest - t.Before
	switch {
	case t.Before == 0:
		return 0
	case !t.HasInterval():
		return min(interval, longestGuess)
	case interval > MaxInterval:
		return 0
	}
	return interval
}

// Waits reports whether a gap is open.
func (t *Timeline) Waits() bool {
	return slices.ContainsFunc(t.Gaps, func(g Gap) bool { return g.Open })
}

// WasSkipped reports whether the newest export has overtaken one of time at without opening a gap. The final export
// of a worker can do that, because it comes at any moment.
func (t *Timeline) WasSkipped(at int64) bool {
	hasGap := len(t.Gaps) > 0 && t.Gaps[len(t.Gaps)-1].To > at
	return t.HasInterval() && !hasGap && at > t.Before+ExportSkew && at < t.Newest-ExportSkew
}

// WholeUntil returns the start of the first open gap, if that lies before a limit, and otherwise the limit.
func (t *Timeline) WholeUntil(limit int64) int64 {
	for _, g := range t.Gaps {
		if g.Open {
			return min(g.From, limit)
		}
	}
	return limit
}

// followsOpenGap reports whether exports just before the newest are awaited. That time is no interval.
func (t *Timeline) followsOpenGap() bool {
	return slices.ContainsFunc(t.Gaps, func(g Gap) bool { return g.Open && !g.ForParts && g.From == t.Before })
}

// gapBetween returns the first open gap that ends in (from, to]. A gap without room for a missing
// export matters only to the export at its end.
func (t *Timeline) gapBetween(from, to int64) (Gap, bool) {
	for _, g := range t.Gaps {
		end := g.To - ExportSkew
		endsWithin := from < end && end <= to
		matters := g.To-g.From > minGap || to < g.To+ExportSkew
		if g.Open && endsWithin && matters {
			return g, true
		}
	}
	return Gap{}, false
}

// Arrive adds an export of time at. That can open a gap, or shorten or divide one.
func (t *Timeline) Arrive(at int64) Arrival {
	if t.lastInterval() == 0 { // Nothing else tells a node from an older one, which exports at any time.
		return t.arrive(at, traffic.Step)
	}
	return t.arrive(at, traffic.Second)
}

// ArriveAfterOutage is Arrive for a first export that may have overtaken a spool.
func (t *Timeline) ArriveAfterOutage(at int64) Arrival { return t.arrive(at, traffic.Second) }

// arrive takes an export at a multiple of alignment for that of a node which also exports at the end of each step.
func (t *Timeline) arrive(at, alignment int64) Arrival {
	patience := t.Patience()
	switch {
	case at > t.Newest+ExportSkew:
		if t.Newest != 0 && (at-t.Newest > patience || t.skipsBoundary(at, alignment)) {
			t.Gaps = append(t.Gaps, Gap{From: t.Newest, To: at, Open: true})
		}
		if !t.OfNode && !t.followsOpenGap() && !t.hasJustResumed() {
			t.EarlierInterval = t.intervalBefore(at)
		}
		t.earlierPause = 0
		if t.HasInterval() && t.Newest-t.Before > MaxInterval {
			t.earlierPause = t.Newest - t.Before
		}
		t.Before = t.Newest
		t.Newest = at
		return Arrival{Previous: t.Before}
	case at > t.Newest-ExportSkew: // It is a further part of the newest export.
		t.Newest = max(t.Newest, at)
		return Arrival{Previous: t.Before, IsFurtherPart: !t.OfNode}
	}
	for i, g := range t.Gaps {
		if g.From < at && at < g.To-ExportSkew {
			t.Gaps[i].From = at
			if at-g.From > patience {
				t.Gaps = slices.Insert(t.Gaps, i, Gap{From: g.From, To: at, Open: g.Open})
			}
			arrival := Arrival{Previous: g.From, FillsGap: true}
			if !g.Open {
				arrival.SpreadUntil = g.To
			}
			return arrival
		}
	}
	return Arrival{}
}

// intervalBefore returns the EarlierInterval of a new export. That is the only estimate after the store was closed, so
// it must then not be the short time before a sender's final export.
func (t *Timeline) intervalBefore(at int64) int64 {
	if at == t.Resumed {
		return max(t.lastInterval(), t.EarlierInterval)
	}
	return t.lastInterval()
}

// skipsBoundary reports whether an export of time at shows that a node's export at the end of a step
// is missing. That finds the short outages of a node that exports several times a step, as in a bake.
func (t *Timeline) skipsBoundary(at, alignment int64) bool {
	isAligned := t.OfNode && at%alignment <= traffic.Slack
	spansBoundary := traffic.StartOf(at, traffic.Step) > t.Newest
	return isAligned && spansBoundary && at-t.Newest > t.lastInterval()*3/2
}

// Expect adds a closed gap before the export of time to, unless that export has one.
func (t *Timeline) Expect(from, to int64) {
	i, _ := slices.BinarySearchFunc(t.Gaps, to-ExportSkew, func(g Gap, at int64) int { return cmp.Compare(g.To, at) })
	if i == len(t.Gaps) || t.Gaps[i].To > to+ExportSkew {
		t.Gaps = slices.Insert(t.Gaps, i, Gap{From: from, To: to})
	}
}

// AwaitParts opens a gap before the newest export, so that the increases of all its parts count at once. A gap that
// is there already has that effect.
func (t *Timeline) AwaitParts() {
	if last := len(t.Gaps) - 1; last >= 0 && t.Gaps[last].To == t.Newest {
		return
	}
	t.Gaps = append(t.Gaps, Gap{From: t.Before, To: t.Newest, Open: true, ForParts: true})
}

// AwaitsParts reports whether the newest export has such a gap.
func (t *Timeline) AwaitsParts() bool {
	last := len(t.Gaps) - 1
	return last >= 0 && t.Gaps[last].ForParts && t.Newest-t.Gaps[last].To <= ExportSkew
}

// CloseGaps closes all gaps, and forgets the oldest ones.
func (t *Timeline) CloseGaps() {
	t.Gaps = slices.DeleteFunc(t.Gaps, func(g Gap) bool { return g.ForParts })
	for i := range t.Gaps {
		t.Gaps[i].Open = false
	}
	t.Gaps = slices.Delete(t.Gaps, 0, max(len(t.Gaps)-keptGaps, 0))
}

// PendingSince returns the time from which the rest of a pending increase counts. The increase is
// that from base to head, and previous is the Arrival.Previous of head.
func (t *Timeline) PendingSince(base, head *PackedPoint, previous int64) int64 {
	from := base.At
	if head.Start < head.At {
		from = max(from, head.Start)
	}
	for _, g := range t.Gaps {
		if g.To-ExportSkew <= head.At {
			from = max(from, g.From)
		}
	}
	if _, unfilled := t.gapBetween(from, head.At); !unfilled {
		from = max(from, previous)
	}
	return from
}
