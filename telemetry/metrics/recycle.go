package metrics

import (
	"time"

	"github.com/prometheus/prometheus/model/histogram"
)

// smallHistogram is a histogram with room for the deltas of most, in one
// allocation.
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
type smallHistogram struct {
	histogram.Histogram
	room [16]int64
}

// recycler hands out histograms for the samples of one batch.
type recycler struct {
	on    bool
	after int64 // samples up to here (Unix ms) may not be the newest
	free  []*smallHistogram
	held  []heldHistogram // of the batch
}

type heldHistogram struct {
	p    *point
	h    *smallHistogram
	zero *smallHistogram // that came before h in the batch; mostly nil
}

// recent is the age up to which a sample can be recycled. The TSDB treats samples as
// in order up to an hour behind the newest, which may be MaxAhead in the future.
const recent = 30 * time.Minute

// maxFree limits the histograms that a writer keeps for the next batch.
const maxFree = 4096

// begin prepares r for a batch. This process has seen all samples after known.
func (r *recycler) begin(on bool, now time.Time, known int64) {
	r.on, r.after = on, max(known, now.Add(-recent).UnixMilli())
}

// get returns an empty histogram of that schema.
func (r *recycler) get(schema int32) *smallHistogram {
	if n := len(r.free); n > 0 {
		h := r.free[n-1]
		r.free[n-1] = nil
		r.free = r.free[:n-1]
		h.Histogram = histogram.Histogram{Schema: schema}
		return h
	}
	// Memory that is read before its first write takes two page faults instead of one.
	return &smallHistogram{Histogram: histogram.Histogram{Schema: schema}}
}

// hold records that h was appended to p at t, after zero if that is not nil. h is
// nil for a large histogram. Those that are unsafe to recycle are left to the
// garbage collector.
func (r *recycler) hold(p *point, t int64, h, zero *smallHistogram) {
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
func (r *recycler) release(h *smallHistogram) {
	if h != nil && len(r.free) < maxFree {
		r.free = append(r.free, h)
	}
}
