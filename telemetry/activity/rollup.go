package activity

import (
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
)

// rollupKind numbers the roll-up metrics; the numbers are in the checkpoint:
// append only.
type rollupKind uint8

const (
	rollupGroup rollupKind = iota
	rollupNode
	rollupEndpoint
	rollupBackend
	rollupNodeBackend
	rollupNodeEven
	rollupEndpointEven
	rollupNodeBackendEven
	numRollups
)

var rollupNames = [numRollups]string{
	binnacle.RollupGroup,
	binnacle.RollupNode,
	binnacle.RollupEndpoint,
	binnacle.RollupBackend,
	binnacle.RollupNodeBackend,
	binnacle.RollupNodeEven,
	binnacle.RollupEndpointEven,
	binnacle.RollupNodeBackendEven,
}

// Labels of roll-ups beside those of package binnacle.
const (
	labelMethod  = "http_request_method"
	labelRoute   = "http_route"
	labelAddress = "server_address"
	labelPort    = "server_port"
)

// rollupID names one roll-up series. Only the fields of its kind are set.
type rollupID struct {
	kind    rollupKind
	outcome binnacle.Outcome
	// managed series have a revision; the others have neither that nor a group, but for
	// rollupNodeEven and rollupNodeBackendEven, which have a group alone.
	managed  bool
	group    binnacle.Group
	revision binnacle.Revision
	node     binnacle.NodeID
	method   string
	route    string
	address  string
	port     int
}

// labels returns the series' labels, without those that are empty. b is scratch memory.
func (id rollupID) labels(b *labels.ScratchBuilder) labels.Labels {
	b.Reset()
	add := func(name, value string) {
		if value != "" {
			b.Add(name, value)
		}
	}
	// Sorting is quickest in this order.
	add("__name__", rollupNames[id.kind])
	add(binnacle.LabelGroup, string(id.group))
	add(labelMethod, id.method)
	add(labelRoute, id.route)
	add(binnacle.LabelInstance, string(id.node))
	add(binnacle.LabelOutcome, id.outcome.String())
	if id.managed {
		add(binnacle.LabelRevision, id.revision.String())
	}
	add(labelAddress, id.address)
	if id.port != 0 {
		add(labelPort, strconv.Itoa(id.port))
	}
	b.Sort()
	return b.Labels()
}

// rollupIDOf reads labels back; ok is false for labels that are no roll-up's.
func rollupIDOf(kd rollupKind, l labels.Labels) (id rollupID, ok bool) {
	id.kind = kd
	ok = true
	l.Range(func(l labels.Label) {
		switch l.Name {
		case "__name__":
		case binnacle.LabelGroup:
			id.group = binnacle.Group(l.Value)
		case binnacle.LabelRevision:
			n, err := strconv.ParseUint(l.Value, 10, 64)
			id.revision, id.managed = binnacle.Revision(n), true
			ok = ok && err == nil
		case binnacle.LabelOutcome:
			found := false
			for o := range binnacle.NumOutcomes {
				if o.String() == l.Value {
					id.outcome, found = o, true
				}
			}
			ok = ok && found
		case binnacle.LabelInstance:
			id.node = binnacle.NodeID(l.Value)
		case labelMethod:
			id.method = l.Value
		case labelRoute:
			id.route = l.Value
		case labelAddress:
			id.address = l.Value
		case labelPort:
			n, err := strconv.Atoi(l.Value)
			id.port = n
			ok = ok && err == nil
		default:
			ok = false
		}
	})
	return id, ok
}

// rollup is one roll-up series. The aggregator's mutex guards it.
//
// A series is written at each tick while it has senders. With a single sender it is
// written no more often than that exports; see rest. A pair is written only after an
// increase, and once a minute. After a pause, the old value is repeated just before
// an increase, so that any covering range sees all of it. For a new series that
// value is zero.
type rollup struct {
	cum  cumulative
	fed  int64 // Unix ns, when a stream last fed the series, changed or not
	life int64 // ns; the series ends after this long without points
	flow *flow // nil unless the series is smoothed
	// floor is the newest stored value, if the checkpoint is older. after is the
	// increase that certainly came after the restart. See settle.
	floor, after *cumulative
	// last is the newest stored value, and sending the one being written; nil means
	// zero or none. The store holds the same objects.
	last, sending *histogram.Histogram
	// wrote is the time of the newest sample in the store, Unix ms; 0 is none.
	wrote int64
	news  bool // what is being written has an increase
	dirty bool // there has been an increase since
	ended bool // the newest sample is a stale marker
	// withNode has an idle pair written at this tick, as its node's series is. Charts
	// divide one by the other, so their samples must match where they are irregular:
	// after the node has left the pair's revision, and when the manager stops.
	withNode bool

	id       rollupID
	series   RollupSeries
	sameHash *rollup // see rollupIndex
}

// add adds an increase. fresh means that all of it happened since the restart.
// settling means that the stored value is not known yet.
func (r *rollup) add(inc *increase, fresh, settling bool) {
	if !r.dirty {
		if r.last == nil && r.sending == nil && r.cum.count > 0 { // from before the manager's restart
			r.last = r.cum.native(&r.cum)
		}
		r.dirty = true
	}
	r.cum.add(inc)
	if fresh && (settling || r.floor != nil) {
		if r.after == nil {
			r.after = &cumulative{}
		}
		r.after.add(inc)
	}
}

// beforeRestart returns the value without the increases since the restart.
func (r *rollup) beforeRestart() *cumulative {
	if r.after == nil {
		return &r.cum
	}
	inc := r.cum.since(r.after)
	c := &cumulative{}
	c.add(&inc)
	return c
}

// keepAlive is how often an idle pair's series is written, in ms. PromQL looks
// back five minutes.
const keepAlive = 60_000

// rest returns how many milliseconds a series may pause after a sample, with ticks
// step apart. A series with one sender cannot change until its next export.
func (r *rollup) rest(step int64) int64 {
	if r.id.kind != rollupNode && r.id.kind != rollupNodeBackend || step < rollupStep.Milliseconds() {
		return step
	}
	// life is three intervals; one that is a little longer than a step is a step.
	steps := (r.life/3/1e6 + step*3/4 - 1) / step
	return min(max(steps, 1)*step, keepAlive)
}

// next returns the samples to write at the tick at, in Unix ms, or none if the
// series is not due. prev is the previous tick. news forces any increase to be
// written.
func (r *rollup) next(prev, at int64, news bool, out []RollupSample) []RollupSample {
	if r.floor != nil {
		return out // the store is ahead, see settle
	}
	rest := r.rest(at - prev)
	early := rest > at-prev && at-r.wrote < rest
	if r.dirty {
		if early && !news {
			return out
		}
		now := r.sample(at)
		if r.wrote < prev && (r.ended || r.wrote < at-rest) {
			out = append(out, RollupSample{Series: &r.series, T: prev, Histogram: r.before()})
		}
		return append(out, now)
	}
	switch {
	case r.ended || r.wrote == 0:
		return out
	case at-r.fed/1e6 > r.life/1e6:
		return append(out, RollupSample{Series: &r.series, T: at})
	case early, r.id.kind == rollupNodeBackend && !r.withNode && at-r.wrote < keepAlive:
		return out
	}
	return append(out, r.sample(at))
}

// sample is the value as of the tick at.
func (r *rollup) sample(at int64) RollupSample {
	r.sending = r.cum.native(&r.cum)
	return RollupSample{Series: &r.series, T: at, Histogram: r.sending}
}

// before repeats the newest stored value, in the layout of the one being written.
func (r *rollup) before() *histogram.Histogram {
	if h := r.sending; r.last == nil {
		return &histogram.Histogram{Schema: h.Schema, PositiveSpans: h.PositiveSpans, PositiveBuckets: slices.Clip(noCounts[:len(h.PositiveBuckets)])}
	}
	c, _ := fromNative(r.last)
	return c.native(&r.cum)
}

// noCounts are the buckets of all empty samples. Nothing writes to them.
var noCounts [numIndexes]int64

// sent records that the samples from next are being written. Call stored or refused
// afterwards.
func (r *rollup) sent() { r.news, r.dirty = r.dirty, false }

// stored records a successful write. stale means that its last sample was a stale
// marker.
func (r *rollup) stored(at int64, stale bool) {
	if r.wrote, r.ended = at, stale; !stale {
		r.last = r.sending
	}
	r.sending = nil
	if r.flow != nil {
		r.flow.stored()
	}
}

// refused records a failed write, which the next tick retries.
func (r *rollup) refused() {
	r.dirty, r.sending = r.dirty || r.news, nil
	if r.flow != nil {
		r.flow.refused()
	}
}

// settle reconciles a series with the store after a crash, when the store is ahead
// of the checkpoint. The streams report the missing increases again. Until then
// nothing is written, so no counter falls or counts twice. over means that no more
// will come, and the rest is taken from the store.
func (r *rollup) settle(over bool) {
	if r.floor == nil {
		return
	}
	told := r.beforeRestart()
	covered := told.covers(r.floor)
	if !covered && !over {
		return
	}
	if !covered {
		v := r.floor.clone()
		more := told.since(r.floor)
		v.add(&more)
		if r.after != nil {
			v.addCumulative(r.after)
		}
		r.cum = *v
	}
	r.dirty = r.cum.count > r.floor.count
	r.last = r.floor.native(r.floor) // what the store has, not what the checkpoint had
	if r.flow != nil {
		r.flow.resume(&r.cum, r.floor, stampSlot(r.wrote))
	}
	r.floor, r.after = nil, nil
}
