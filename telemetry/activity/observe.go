package activity

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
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
	in.o.Observe(&o.Export)
}
