package activity

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// observed collects what one export adds, for Options.Observe.
type observed struct {
	tally.Export
	buckets []tally.Bucket
	isWhole bool // no further part of the export will come
}

func (o *observed) reset() {
	*o = observed{tally.Export{Responses: o.Responses[:0], Calls: o.Calls[:0], Irregular: o.Irregular[:0]}, o.buckets[:0], false}
}

// observe adds an increase.
func (in *ingest) observe(p *place, inc *increase) {
	if in.o.Observe == nil {
		return
	}
	o, first := &in.observed, len(in.observed.buckets)
	for _, b := range inc.buckets {
		o.buckets = append(o.buckets, tally.Bucket{Index: b.index, N: b.n})
	}
	switch c := (tally.Count{Key: p.Key, N: float64(inc.count)}); p.Signal {
	case tally.Responses:
		o.Responses = append(o.Responses, tally.Timed{Count: c, Latency: o.buckets[first:]})
	case tally.Calls:
		o.Calls = append(o.Calls, tally.Timed{Count: c, Latency: o.buckets[first:]})
	case tally.ExplainedResponses:
		o.Irregular = append(o.Irregular, c)
	}
}

// publish hands over the export of (since, at]. One that is late or too long covers no time, and has no requests.
func (in *ingest) publish(from binnacle.Origin, since, at, limit int64) {
	if in.o.Observe == nil {
		return
	}
	o := &in.observed
	if in.wall-at > limit || at-since > limit {
		o.reset()
		since = at
	}
	o.Group, o.Node, o.Revision, o.Since, o.Until = from.Group, from.Node, from.Revision, time.Unix(0, min(since, at)), time.Unix(0, at)
	if s := in.senders[from.Node]; s != nil && !s.managed && !o.isWhole && in.gatherPart(s, &o.Export) {
		return
	}
	in.o.Observe(&o.Export)
}

// A Collector can split an export into requests. One part may have only the failures, and would then look like
// an outage. So once a sender's export has come in parts, its parts are put together. The store does that for
// cumulative points, and this file for deltas.

const (
	// partSkew is how far the times of one export's parts may differ.
	partSkew = time.Second / 2
	// partsWithin is how long the first part waits for the others.
	partsWithin = time.Second
)

// A splitExport has what has arrived of one export.
type splitExport struct {
	tally.Export
	began int64 // when the first part arrived, Unix ns
}

// gatherPart reports whether it has kept x, to pass it on with the other parts of its export.
func (in *ingest) gatherPart(s *sender, x *tally.Export) bool {
	isFurtherPart := x.Until.Sub(time.Unix(0, s.newest)).Abs() < partSkew
	s.splits = s.splits || (isFurtherPart && len(x.Responses)+len(x.Calls) > 0) // A repeated export adds nothing.
	if !s.splits {
		return false
	}
	held := in.parts[s]
	if held != nil && x.Until.Sub(held.Until).Abs() >= partSkew {
		in.o.Observe(&held.Export)
		held = nil
	}
	if held == nil {
		held = &splitExport{tally.Export{Group: x.Group, Node: x.Node, Since: x.Since, Until: x.Until}, in.wall}
		if in.parts == nil {
			in.parts = map[*sender]*splitExport{}
		}
		in.parts[s] = held
	}
	if x.Since.After(held.Since) {
		held.Since = x.Since
	}
	held.Responses = appendTimed(held.Responses, x.Responses)
	held.Calls = appendTimed(held.Calls, x.Calls)
	held.Irregular = append(held.Irregular, x.Irregular...)
	held.FailedCalls = append(held.FailedCalls, x.FailedCalls...)
	return true
}

// appendTimed appends copies that share no memory with the originals.
func appendTimed(list, more []tally.Timed) []tally.Timed {
	for _, t := range more {
		list = append(list, tally.Timed{Count: t.Count, Latency: slices.Clone(t.Latency)})
	}
	return list
}

// publishParts hands over the exports whose parts have had their time.
func (in *ingest) publishParts(now int64) {
	for s, held := range in.parts {
		if time.Duration(now-held.began).Abs() >= partsWithin {
			in.o.Observe(&held.Export)
			delete(in.parts, s)
		}
	}
}
