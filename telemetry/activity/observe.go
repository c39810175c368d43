package activity

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// observed collects what one export adds, for Options.Observe.
type observed struct {
	tally.Export
	buckets []tally.Bucket
	from    int64 // the earliest start of an increase
	late    bool  // an increase is not of this export's time
}

func (o *observed) reset() {
	*o = observed{Export: tally.Export{Responses: o.Responses[:0], Calls: o.Calls[:0]}, buckets: o.buckets[:0]}
}

// observe adds an increase of requests or calls.
func (in *ingest) observe(p *place, inc *increase, as timing) {
	if in.o.Observe == nil || p.signal > tally.Calls || inc.count == 0 {
		return
	}
	o := &in.observed
	o.late, o.from = o.late || as.late, min(cmp.Or(o.from, as.from), as.from)
	first := len(o.buckets)
	for _, b := range inc.buckets {
		o.buckets = append(o.buckets, tally.Bucket{Index: b.index, N: b.n})
	}
	list := &o.Responses
	if p.signal == tally.Calls {
		list = &o.Calls
	}
	key := p.key()
	key.Backend = p.backend
	*list = append(*list, tally.Timed{Count: tally.Count{Key: key, N: float64(inc.count)}, Latency: o.buckets[first:]})
}

// publish hands over the export of time at. One that is late covers no time, and has no requests.
func (in *ingest) publish(id binnacle.NodeID, previous, at, limit int64) {
	if in.o.Observe == nil {
		return
	}
	o := &in.observed
	since := cmp.Or(previous, o.from, at)
	if o.late || in.wall-at > limit || at-since > limit {
		o.reset()
		since = at
	}
	o.Group, o.Node, o.Revision, o.Since, o.Until = in.origin.Group, id, in.origin.Revision, time.Unix(0, since), time.Unix(0, at)
	in.o.Observe(&o.Export)
	o.reset()
}
