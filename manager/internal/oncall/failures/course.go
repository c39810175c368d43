package failures

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// The evidence in this file is the log-likelihood ratio between the share of the harm and the usual one.
const (
	// beginEvidence begins a stretch of harm, and endEvidence ends it. The end needs more, because steady harm gives
	// it a chance with each failure.
	beginEvidence, endEvidence = 4, 12
	// From doubtEvidence on, harm may be over.
	doubtEvidence = 3
)

// A Period is the time (Since, Until].
type Period struct{ Since, Until time.Time }

// Overlaps reports whether two periods share some time.
func (p Period) Overlaps(o Period) bool { return p.Since.Before(o.Until) && o.Since.Before(p.Until) }

func (p Period) length() time.Duration { return p.Until.Sub(p.Since) }

// A Search says where to look for harm.
type Search struct {
	// Known is a time with the harm. Its end is zero while that lasts.
	Known Period
	// IsWindow says that the harm is only somewhere in Known, if anywhere.
	IsWindow bool
	// Bounds limits the harm. Its start may be zero.
	Bounds Period
	// Usual is the share of the requests that look harmed at other times too.
	Usual float64
	// HasStrays says that a few requests well outside an outage can be those of a bot.
	HasStrays bool
	// Pauses are left out of the share, unless they have all of the harm.
	Pauses []Period
	// Blur is the result of the function Blur.
	Blur time.Duration
	// IgnoresConverted says that a backend's 4xx is not what has gone wrong. A 500 that stands for one still counts
	// as failed, but shows neither the start, the end nor a reason.
	IgnoresConverted bool
}

// A Step has the requests of a short time.
type Step struct {
	Period
	harm.Ratio
	// Unusual is the part of the harmed requests that shows when the harm began and ended.
	Unusual float64
}

// A Course says when harm began and ended, and how many requests it hit.
type Course struct {
	// Period ends with the last harmed step, even if the harm lasts. It is zero if a window has no harm.
	Period
	harm.Ratio
	// Part has its requests without those of the pauses, and Share is their harmed part. IsLowerBound says that the
	// exports at its ends can have made that much too low.
	Part         harm.Ratio
	Share        float64
	IsLowerBound bool
	// Inner has those of Part whose exports lie wholly within the harm, and Before the requests of the minutes before it.
	Inner, Before harm.Ratio
	// Unusual and UnusualShare are Harmed and Share without the requests that show nothing; see Step.
	Unusual, UnusualShare float64
	// HasBeginning says that requests were served well before it, and IsStartSure that those prove it.
	HasBeginning, IsStartSure bool

	// calm is the evidence that it has ended.
	calm float64
}

// HasEnded reports whether enough requests have been served well since the harm.
func (c *Course) HasEnded() bool { return c.calm >= endEvidence }

// MayHaveEnded reports whether the last requests suggest that.
func (c *Course) MayHaveEnded() bool { return c.calm >= doubtEvidence }

// The search for a start goes back for FirstLook. While it finds no calm, it goes FurtherLook before the start.
const FirstLook, FurtherLook = 2 * time.Minute, 12 * time.Minute

// Exact returns the times in which a search needs short steps: from some while before the start until shortly after
// it, around the last pauses, and at the end.
func (s *Search) Exact(look time.Duration) []Period {
	const (
		exactPauses = 8
		// A change of the leading reason must fit into the short steps at the end, and so must a window.
		afterStart, beforeEnd, beforeEndOfWindow = 90 * time.Second, 150 * time.Second, 10 * time.Minute
	)

	start := Period{timerange.Later(s.Known.Since.Add(-look), s.Bounds.Since), timerange.Earlier(s.Known.Since.Add(afterStart), s.Bounds.Until)}
	end := Period{cmp.Or(s.Known.Until, s.Bounds.Until).Add(-beforeEnd), s.Bounds.Until}
	if s.IsWindow {
		end.Since = s.Bounds.Until.Add(-beforeEndOfWindow)
	}
	end.Since = timerange.Later(end.Since, start.Since)
	exact := []Period{start, end}
	for _, p := range s.Pauses[max(0, len(s.Pauses)-exactPauses):] {
		exact = append(exact, Period{p.Since.Add(-s.Blur), p.Since.Add(tally.Step)}, Period{p.Until, p.Until.Add(s.Blur)})
	}
	return exact
}

// Edges divides a time into steps that are short only within some periods, which bounds their number. The edges of the
// long steps stay the same as the time grows.
func Edges(all Period, exact []Period) (edges []time.Time) {
	const maxLongSteps = 24

	long := tally.Step
	for all.length() > maxLongSteps*long {
		long *= 2
	}
	last := ceil(all.Until)
	for t := all.Since.Truncate(tally.Step); t.Before(last); {
		edges = append(edges, t)
		next := t.Truncate(long).Add(long)
		for _, p := range exact {
			if p.Overlaps(Period{t, next}) {
				next = timerange.Later(p.Since.Truncate(tally.Step), t.Add(tally.Step))
			}
		}
		t = next
	}
	return append(edges, last)
}

func ceil(t time.Time) time.Time { return t.Add(tally.Step - 1).Truncate(tally.Step) }

// A span selects the steps [from, to).
type span struct{ from, to int }

func (p span) isEmpty() bool { return p.from >= p.to }

func (p span) union(o span) span {
	switch {
	case p.isEmpty():
		return o
	case o.isEmpty():
		return p
	}
	return span{min(p.from, o.from), max(p.to, o.to)}
}

func sumOf(steps []Step) (sum harm.Ratio) {
	for _, step := range steps {
		sum = sum.Plus(step.Ratio)
	}
	return sum
}

func (step *Step) unusual() harm.Ratio {
	return harm.Ratio{Requests: max(step.Requests, step.Unusual), Harmed: step.Unusual}
}

func unusualOf(steps []Step) (sum harm.Ratio) {
	for i := range steps {
		sum = sum.Plus(steps[i].unusual())
	}
	return sum
}

// CourseOf finds the harm in some steps.
func (s *Search) CourseOf(steps []Step) (c Course) {
	const (
		// The share of the harm and its bounds depend on each other, and settle within a few rounds.
		rounds = 3
		// So many requests show that an endpoint was sound, however small the share of the harm is.
		minEarlier = 20
		// Strays are at most so many requests, or such a part of the harm.
		maxStrays, strayShare = 3, 0.01
	)

	known := s.knownSpan(steps)
	found := known
	var t test
	for range rounds {
		t = newTest(unusualOf(steps[found.from:found.to]).Share(), s.Usual)
		found, c.calm = t.stretchesAt(steps, known)
		if found.isEmpty() {
			break
		}
	}
	found = t.withEdges(steps, found, s.Blur)
	if !s.IsWindow {
		shown := trimmedBy(steps, known, func(step *Step) float64 { return step.Unusual })
		all := found.union(cmp.Or(shown, trimmed(steps, known)))
		stretch := unusualOf(steps[found.from:found.to])
		outside := unusualOf(steps[all.from:all.to]).Harmed - stretch.Harmed
		areStrays := stretch.Share() >= harm.Majority && outside <= max(maxStrays, strayShare*stretch.Harmed)
		if !s.HasStrays || !areStrays {
			found = all
		}
	}
	if found.isEmpty() {
		return Course{IsStartSure: true}
	}

	c.Period = Period{steps[found.from].Since, steps[found.to-1].Until}
	c.Ratio = sumOf(steps[found.from:found.to])
	c.Part, c.Share, c.IsLowerBound = s.shareOf(steps[found.from:found.to])
	c.Inner = s.innerOf(steps[found.from:found.to], steps[len(steps)-1].Until)
	c.Unusual = min(c.Harmed, unusualOf(steps[found.from:found.to]).Harmed)
	c.UnusualShare = c.Share * c.Unusual / max(c.Harmed, 1)
	c.Before = sumOf(steps[:found.from])
	earlier := unusualOf(steps[:found.from])
	c.IsStartSure = -t.evidence(earlier) >= endEvidence
	c.HasBeginning = c.IsStartSure || earlier.Requests >= minEarlier
	return c
}

// knownSpan returns the steps that overlap the known time.
func (s *Search) knownSpan(steps []Step) (known span) {
	p := Period{s.Known.Since, cmp.Or(s.Known.Until, steps[len(steps)-1].Until)}
	for i := range steps {
		if steps[i].Overlaps(p) {
			known = known.union(span{i, i + 1})
		}
	}
	return known
}

// trimmed returns a span without the steps at its ends that have no harm.
func trimmed(steps []Step, p span) span {
	return trimmedBy(steps, p, func(step *Step) float64 { return step.Harmed })
}

// trimmedBy returns a span without the steps at its ends in which a function counts nothing. It is zero if it is empty.
func trimmedBy(steps []Step, p span, count func(*Step) float64) span {
	for !p.isEmpty() && count(&steps[p.from]) == 0 {
		p.from++
	}
	for !p.isEmpty() && count(&steps[p.to-1]) == 0 {
		p.to--
	}
	if p.isEmpty() {
		return span{}
	}
	return p
}

// A test tells the share of some harm from the usual one.
type test struct{ share, usual float64 }

func newTest(share, usual float64) test {
	// Neither one failure nor one success is proof.
	const minShare, maxShare = 0.02, 0.9

	usual = min(max(usual, harm.BaseShare), maxShare)
	clearlyMore := min(2*usual, (1+usual)/2)
	return test{max(min(share, maxShare), minShare, clearlyMore), usual}
}

func (t test) evidence(r harm.Ratio) float64 { return r.Evidence(t.share, t.usual) }

// stretchesAt returns the span from the first to the last stretch of harm that touches some steps, and the evidence
// that the last one has ended. Page's cumulative sums give each stretch its likeliest start and end.
func (t test) stretchesAt(steps []Step, known span) (all span, calmAfter float64) {
	var stretch span
	var sum, calm float64
	keep := func() {
		if sum >= beginEvidence && stretch.from < known.to && stretch.to > known.from {
			all = all.union(stretch)
			calmAfter = calm
		}
	}
	for i := range steps {
		evidence := t.evidence(steps[i].unusual())
		if sum < beginEvidence {
			if sum == 0 {
				stretch.from = i
			}
			sum = max(0, sum+evidence)
		} else {
			calm = max(0, calm-evidence)
		}
		if calm == 0 && evidence > 0 {
			stretch.to = i + 1
		}
		if calm >= endEvidence {
			keep()
			sum, calm = 0, 0
		}
	}
	keep()
	return all, calmAfter
}

// withEdges extends a span by the neighboring steps that have a little of its harm. The first and the last export
// of an outage also have the time around it.
func (t test) withEdges(steps []Step, p span, blur time.Duration) span {
	// Beside more frequent look-alikes, a few requests prove nothing.
	const rareShare, rareCount = 0.01, 0.1

	if p.isEmpty() {
		return p
	}
	reach := max(blur/2, tally.Step)
	near := Period{steps[p.from].Since.Add(-reach), steps[p.to-1].Until.Add(reach)}
	// A young manager has only guessed the usual share. Earlier steps can show that there are no look-alikes.
	earlier := unusualOf(steps[:slices.IndexFunc(steps, func(step Step) bool { return step.Overlaps(near) })])
	hasNoLookAlikes := t.usual <= rareShare && earlier.Harmed == 0 && earlier.Requests*rareShare >= 1
	for i := range steps {
		r := steps[i].unusual()
		hasFewLookAlikes := t.usual <= rareShare && (t.usual-harm.BaseShare)*r.Requests <= rareCount
		hasHarm := r.Above(t.usual) >= beginEvidence || (hasFewLookAlikes && r.Share() > harm.ClearRatio*t.usual)
		if (hasHarm || (hasNoLookAlikes && r.Harmed > 0 && i < p.from)) && steps[i].Overlaps(near) {
			p = p.union(span{i, i + 1})
		}
	}
	return p
}
