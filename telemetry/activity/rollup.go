package activity

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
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
	// The rest are counters.
	rollupEndpointIrregular
	rollupNodeIrregular
	rollupFailedRequests
	rollupFailedCalls
	rollupErrorStatuses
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
	binnacle.RollupEndpointIrregular,
	binnacle.RollupNodeIrregular,
	binnacle.RollupFailedRequests,
	binnacle.RollupFailedCalls,
	binnacle.RollupErrorStatuses,
}

// counter reports whether a kind is stored as a number. In memory it is a histogram of requests
// that took no time.
func (kd rollupKind) counter() bool { return kd >= rollupEndpointIrregular }

// wide reports whether a counter has a series for each node and endpoint or backend. These have
// no revision, and are written at the tick after an increase, because incidents wait for them.
func (kd rollupKind) wide() bool { return kd >= rollupFailedRequests }

// labelLate numbers the lane of a series.
const labelLate = "late"

// rollupID names one roll-up series. Only the fields of its kind are set.
type rollupID struct {
	kind    rollupKind
	outcome binnacle.Outcome
	// managed series have a revision; the others have none, and a group only if they are declared, but for
	// rollupNodeEven and rollupNodeBackendEven, which have a group alone.
	managed  bool
	group    binnacle.Group
	revision binnacle.Revision
	node     binnacle.NodeID
	method   string
	route    string
	address  string
	port     int

	reason         reason.Reason
	status         int32
	derived, empty bool
	late           uint8 // the lane, from 1 on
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
	add(tally.LabelMethod, id.method)
	add(tally.LabelRoute, id.route)
	add(binnacle.LabelInstance, string(id.node))
	if id.late != 0 {
		add(labelLate, strconv.Itoa(int(id.late)))
	}
	if !id.kind.counter() {
		add(binnacle.LabelOutcome, id.outcome.String())
	}
	if id.managed {
		add(binnacle.LabelRevision, id.revision.String())
	}
	add(tally.LabelAddress, id.address)
	if id.port != 0 {
		add(tally.LabelPort, strconv.Itoa(id.port))
	}
	add(reason.Label, string(id.reason))
	if id.status != 0 || id.kind == rollupErrorStatuses {
		add(tally.LabelStatus, strconv.Itoa(int(id.status)))
	}
	if id.derived {
		add(tally.LabelDerived, "true")
	}
	if id.empty {
		add(tally.LabelEmpty, "true")
	}
	b.Sort()
	return b.Labels()
}

// rollupIDOf reads labels back; ok is false for labels that are no roll-up's.
func rollupIDOf(kd rollupKind, l labels.Labels) (id rollupID, ok bool) {
	id.kind = kd
	ok = true
	number := func(s string, most int) int {
		n, err := strconv.Atoi(s)
		ok = ok && err == nil && n >= 0 && n <= most
		return n
	}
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
		case tally.LabelMethod:
			id.method = l.Value
		case tally.LabelRoute:
			id.route = l.Value
		case tally.LabelAddress:
			id.address = l.Value
		case tally.LabelPort:
			id.port = number(l.Value, math.MaxUint16)
		case tally.LabelStatus:
			id.status = int32(number(l.Value, 999))
		case labelLate:
			id.late = uint8(number(l.Value, numLanes))
		case reason.Label:
			id.reason = reason.Reason(l.Value)
		case tally.LabelDerived:
			id.derived = true
		case tally.LabelEmpty:
			id.empty = true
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
// increase, and once a minute, and so is an endpoint that has been idle for a minute. After a pause, the old value is repeated just before
// an increase, so that any covering range sees all of it. For a new series that
// value is zero.
type rollup struct {
	cum  cumulative
	fed  int64 // Unix ns, when a stream last fed the series, changed or not
	life int64 // ns; the series ends after this long without points
	flow *flow // nil unless the series is smoothed, or of a lane
	// owed counts the requests that the store had beyond the checkpoint, after a crash. The
	// streams report them again, and they must not count twice.
	owed uint64
	// repeated counts those that wait in the flow; see dropRepeated.
	repeated uint64
	rose     int64 // the tick of the newest increase, Unix ms
	// last is the newest stored value, and sending the one being written; nil means
	// zero or none. The store holds the same objects.
	last, sending *histogram.Histogram
	// wrote is the time of the newest sample in the store, Unix ms; 0 is none.
	wrote int64
	news  bool // what is being written has an increase
	dirty bool // there has been an increase since
	ended bool // the newest sample is a stale marker
	// dropped says that it has left the index, so a target must look it up again.
	dropped bool
	// withNode has an idle pair written at this tick, as its node's series is. Charts
	// divide one by the other, so their samples must match where they are irregular:
	// after the node has left the pair's revision, and when the manager stops.
	withNode bool

	id       rollupID
	series   RollupSeries
	sameHash *rollup // see rollupIndex
}

func (r *rollup) add(inc *increase) {
	if !r.dirty {
		if r.last == nil && r.sending == nil && r.cum.count > 0 { // it has ended, or is from before the manager's restart
			r.last = r.cum.native(&r.cum)
		}
		r.dirty = true
	}
	r.cum.add(inc)
}

// keepAlive is how often an idle series is written, in ms. PromQL looks
// back five minutes.
const keepAlive = 60_000

// rest returns how many milliseconds a series may pause after a sample, with ticks
// step apart. A series with one sender cannot change until its next export.
func (r *rollup) rest(step int64) int64 {
	if r.id.kind.wide() {
		return rollupStep.Milliseconds()
	}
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
	rest := r.rest(at - prev)
	early := rest > at-prev && at-r.wrote < rest
	if r.dirty {
		if early && !news && !r.id.kind.wide() {
			return out
		}
		r.rose = at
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
	case early, r.idle(at) && at-r.wrote < keepAlive:
		return out
	}
	return append(out, r.sample(at))
}

// idle reports whether a series without an increase is written only once a minute.
func (r *rollup) idle(at int64) bool {
	return r.id.kind == rollupNodeBackend && !r.withNode || r.id.kind == rollupEndpoint && at-r.rose > keepAlive
}

// sample is the value as of the tick at.
func (r *rollup) sample(at int64) RollupSample { return r.sampleOf(&r.cum, at) }

// sampleOf returns c as the sample at a time. Most samples of a thin series repeat the one before, and
// share its memory: a tick that makes up for a pause writes dozens of each series.
func (r *rollup) sampleOf(c *cumulative, at int64) RollupSample {
	if r.sending = cmp.Or(r.sending, r.last); r.sending == nil || r.sending.Count != c.count || r.sending.Sum != c.sum {
		r.sending = c.native(&r.cum)
	}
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
	} else if !r.dirty {
		r.last = nil // add makes it again
	}
	r.sending = nil
	if r.flow != nil {
		r.flow.stored(stale)
	}
}

// refused records a failed write, which the next tick retries.
func (r *rollup) refused() {
	r.dirty, r.sending = r.dirty || r.news, nil
	if r.flow != nil {
		r.flow.refused()
	}
}
