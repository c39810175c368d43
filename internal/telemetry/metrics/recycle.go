package metrics

import (
	"time"

	"github.com/prometheus/prometheus/model/histogram"
)

// recyclable is a histogram with room for its deltas.
//
// The TSDB holds each series' newest histogram to detect duplicates, and releases it
// when the next arrives. Recycling it then avoids most of the store's garbage. That
// is safe only if nothing else can hold it:
//
//   - The sample is newer than all before of its series, so that it does not go
//     to the chunk of late samples, which keeps what it is given. So the point must
//     be the only way to its Series (Series.shared), know all samples of it (no
//     log was replayed that could hold newer ones, see recycler.after), and be no
//     older than the TSDB takes in order (recent).
//   - The zero before a new series is followed by the sample it was made for, in the
//     same batch, so that it is free as soon as that is stored.
//   - No second batch has a sample of the series under way: the resource stays
//     locked until the commit, which is done for batches of one resource.
type recyclable struct {
	histogram.Histogram
	room []int64 // its length is a multiple of roomStep
}

// Rooms come in so many sizes, each roomStep buckets larger than the one before. The largest
// holds the 160 buckets of SDKs in whole blocks. A wider histogram is not recycled.
const roomStep, roomSizes = 16, 11

// recycler hands out histograms for the samples of one batch.
type recycler struct {
	on    bool
	after int64 // samples up to here (Unix ms) may not be the newest
	free  [roomSizes][]*recyclable
	held  []heldHistogram // of the batch
}

type heldHistogram struct {
	p    *point
	h    *recyclable
	zero *recyclable // that came before h in the batch; mostly nil
}

// recent is the age up to which a sample can be recycled. The TSDB treats samples as
// in order up to an hour behind the newest, which may be MaxAhead in the future.
const recent = 30 * time.Minute

// maxFreeBuckets limits the rooms of each size that a writer keeps for the next batch.
const maxFreeBuckets = 2048 * roomStep

// begin prepares r for a batch. This process has seen all samples after known.
func (r *recycler) begin(on bool, now time.Time, known int64) {
	r.on, r.after = on, max(known, now.Add(-recent).UnixMilli())
}

// get returns an empty histogram of that schema, with room for so many buckets.
func (r *recycler) get(schema int32, buckets int) *recyclable {
	size := max(buckets-1, 0) / roomStep
	if size < roomSizes && len(r.free[size]) > 0 {
		free, last := r.free[size], len(r.free[size])-1
		h := free[last]
		free[last], r.free[size] = nil, free[:last]
		h.Histogram = histogram.Histogram{Schema: schema}
		return h
	}
	if size > 0 {
		return &recyclable{histogram.Histogram{Schema: schema}, make([]int64, (size+1)*roomStep)}
	}
	// One allocation serves most. Memory that is read before its first write takes two page
	// faults instead of one.
	small := &struct {
		h    recyclable
		room [roomStep]int64
	}{}
	small.h.Schema = schema
	small.h.room = small.room[:]
	return &small.h
}

// hold records that h was appended to p at t, after zero if that is not nil. h is
// nil for a stale marker. Those that are unsafe to recycle are left to the
// garbage collector.
func (r *recycler) hold(p *point, t int64, h, zero *recyclable) {
	newer := t > p.shape.newest
	p.shape.newest = max(p.shape.newest, t)
	if h != nil && r.on && newer && t > r.after && !p.series.shared.Load() {
		r.held = append(r.held, heldHistogram{p, h, zero})
	}
}

// endBatch frees the histograms that the batch has superseded. Call it after the
// commit, before unlocking the resource.
func (r *recycler) endBatch(committed bool) {
	for i, x := range r.held {
		// If the series became shared meanwhile, the sample may be out of order.
		if committed && !x.p.series.shared.Load() {
			r.release(x.p.shape.held)
			r.release(x.zero)
			x.p.shape.held = x.h
		}
		r.held[i] = heldHistogram{}
	}
	r.held = r.held[:0]
}

// release adds an unused histogram to the free list. h may be nil.
func (r *recycler) release(h *recyclable) {
	if h == nil {
		return
	}
	if size := len(h.room)/roomStep - 1; size < roomSizes && len(r.free[size])*len(h.room) < maxFreeBuckets {
		r.free[size] = append(r.free[size], h)
	}
}
