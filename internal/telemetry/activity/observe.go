package activity

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// observed collects what one export adds, for Options.Observe.
type observed struct {
	tally.Export
	buckets []tally.Bucket
}

func (o *observed) reset() {
	*o = observed{tally.Export{Responses: o.Responses[:0], Calls: o.Calls[:0], Irregular: o.Irregular[:0]}, o.buckets[:0]}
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

// publish hands over what an update has added. One whose requests are pending, undated or too old covers
// no time, and has no requests.
func (in *ingest) publish(x *rowstore.Update) {
	if in.o.Observe == nil {
		return
	}
	o := &in.observed
	o.FailedCalls = x.Suspects
	since := min(cmp.Or(x.Previous*1e6, in.from), in.at)
	// No gateway has reported the time before a new process began. It was not a time without requests.
	if started := x.Start * 1e6; !in.origin.Managed && started > since+int64(tally.ExportSkew) && started < in.at {
		since = started
	}
	isTooOld := in.wall-since > max(int64(tally.MaxDelay), in.lateAfter)
	// An export after a gap that adds nothing does not show that there were no requests. Its spool does.
	mayOvertakeSpool := in.at-since > in.lateAfter && len(x.List) == 0
	if x.Waits || len(x.Undated) > 0 || isTooOld || mayOvertakeSpool {
		o.reset()
		since = in.at
	}
	o.describe(in.origin, since, in.at)
	o.IsLate = in.late

	// One part of an export may have only the failures, and would look like an outage.
	s := in.sender
	if x.AwaitsParts || s.parts != nil {
		s.addPart(&o.Export)
	}
	if !x.AwaitsParts {
		in.o.Observe(cmp.Or(s.parts, &o.Export))
		s.parts = nil
	}
}

// publishIdle hands over a node's export without requests.
func (in *ingest) publishIdle(from binnacle.Origin, at int64) {
	if in.o.Observe == nil {
		return
	}
	longest := int64(tally.LateAfter(tally.Step, true))
	since := at - longest // The detector knows the time of the export before.
	if in.wall-at > longest {
		since = at
	}
	in.observed.describe(from, since, at)
	in.o.Observe(&in.observed.Export)
}

func (o *observed) describe(from binnacle.Origin, since, at int64) {
	o.Group = from.Group
	o.Node = from.Node
	o.Revision = from.Revision
	o.Since = time.Unix(0, since)
	o.Until = time.Unix(0, at)
}

// addPart keeps a copy of x until the store says that its export is whole.
func (s *sender) addPart(x *tally.Export) {
	if s.parts == nil {
		s.parts = &tally.Export{Group: x.Group, Node: x.Node, Since: x.Since}
	}
	all := s.parts
	if x.Since.Before(all.Since) {
		all.Since = x.Since
	}
	if x.Until.After(all.Until) {
		all.Until = x.Until
	}
	all.Responses = appendTimed(all.Responses, x.Responses)
	all.Calls = appendTimed(all.Calls, x.Calls)
	all.Irregular = append(all.Irregular, x.Irregular...)
	all.FailedCalls = append(all.FailedCalls, x.FailedCalls...)
}

// appendTimed appends copies that share no memory with the originals.
func appendTimed(list, more []tally.Timed) []tally.Timed {
	for _, t := range more {
		list = append(list, tally.Timed{Count: t.Count, Latency: slices.Clone(t.Latency)})
	}
	return list
}
