package metrics

import "github.com/binnacle-project/binnacle/otlp/wire"

// This file gives the points of traffic to the Tap. Translating them into series costs about as much as storing
// them, so it waits until the store of traffic is unlocked.

// A queuedPoint is a stored point, with the time of the previous point of its stream.
type queuedPoint struct {
	family   *family
	point    *wire.Point
	previous int64
}

func (w *writer) queueForTap(fam *family, dp *wire.Point, previous int64) {
	if _, hasTap := w.app.(tapped); hasTap {
		w.queued = append(w.queued, queuedPoint{fam, dp, previous})
	}
}

// tapQueued empties the queue. The exemplars up to the previous point of a stream are left out, because another
// manager may have sent them, and Cortex refuses older ones.
func (w *writer) tapQueued(res *resource) {
	both, hasTap := w.app.(tapped)
	if !hasTap {
		return
	}
	exemplars := w.exemplarCount
	w.app = tapped{discard{discardRef(w.now)}, both.tap}
	w.tapOnly = true
	defer func() {
		w.app = both
		w.tapOnly = false
		w.exemplarCount = exemplars
		clear(w.queued)
		w.queued = w.queued[:0]
	}()

	for i, q := range w.queued {
		if i == 0 || q.family != w.queued[i-1].family {
			w.prevPoint = nil
		}
		if p := w.find(res, q.family, q.point); p != nil {
			p.exemplar = max(p.exemplar, uint64(max(q.previous, 0))*1e6)
			w.store(res, q.family, p, q.point)
		}
	}
}
