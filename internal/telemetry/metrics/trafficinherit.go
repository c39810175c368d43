package metrics

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// This file tells the store of traffic what the TSDB had before it.

// eachLastChunk calls f with the newest chunk of each matching series from a time on.
func (s *Store) eachLastChunk(from int64, matchers []*labels.Matcher, f func(labels.Labels, chunks.Meta)) {
	q, err := s.masked.ChunkQuerier(from, math.MaxInt64)
	if err == nil {
		set := q.Select(context.Background(), false, &storage.SelectHints{Start: from, End: math.MaxInt64, DisableTrimming: true}, matchers...)
		for set.Next() {
			var last chunks.Meta
			it := set.At().Iterator(nil)
			for it.Next() {
				last = it.At()
			}
			err = cmp.Or(err, it.Err())
			if last.Chunk != nil {
				f(set.At().Labels(), last)
			}
		}
		err = cmp.Or(err, set.Err(), q.Close())
	}
	if err != nil {
		s.log.Error("could not read the traffic from before the upgrade; counts around it may be wrong", "err", err)
	}
}

// rolledUpUntil returns the newest time after a given one at which the TSDB has a written roll-up, or 0.
func (s *Store) rolledUpUntil(after int64) (until int64) {
	matchers := ofRollups(binnacle.RollupNode)
	for _, from := range []int64{max(after, min(s.db.Head().MinTime(), time.Now().UnixMilli())), after} {
		s.eachLastChunk(from, matchers, func(_ labels.Labels, c chunks.Meta) { until = max(until, c.MaxTime) })
		if until != 0 {
			break
		}
	}
	return until
}

// ofRollups selects the written series of some roll-ups, and not what a sender has named alike.
func ofRollups(names ...string) []*labels.Matcher {
	return []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, nameLabel, strings.Join(names, "|")), labels.MustNewMatcher(labels.MatchEqual, binnacle.LabelJob, "")}
}

// writtenRollups implements views.Checkpointer.LastWritten.
func (s *Store) writtenRollups(after int64) (first, last int64, series []views.Written) {
	// A series that had paused for longer would have begun at zero.
	const longestPause = int64(time.Hour / time.Millisecond)
	until := s.rolledUpUntil(after - lookback.Milliseconds())
	if until == 0 {
		return 0, 0, nil
	}
	s.eachLastChunk(until-longestPause, ofRollups(views.RollupNames()...), func(ls labels.Labels, c chunks.Meta) {
		p, _ := lastValue(c)
		series, last = append(series, views.Written{Labels: ls, Ended: p.Time < c.MaxTime, Inherited: p}), max(last, c.MaxTime)
	})
	if last <= after {
		return 0, 0, nil
	}
	return s.firstRollup(after, last), last, series
}

// firstRollup returns the time of the first written sample in (after, last].
func (s *Store) firstRollup(after, last int64) (first int64) {
	first = last
	q, err := s.db.Querier(after+1, last)
	if err != nil {
		return after + 1
	}
	defer q.Close()
	for set := q.Select(context.Background(), false, nil, ofRollups(binnacle.RollupGroup, binnacle.RollupNode)...); set.Next(); {
		if it := set.At().Iterator(nil); !set.At().Labels().Has(tally.LabelLate) && it.Next() != chunkenc.ValNone {
			first = min(first, it.AtT())
		}
	}
	return first
}

// lastPoints implements rowstore.Options.Inherit.
func (s *Store) lastPoints(sender labels.Labels, around int64) map[uint64]rowstore.Inherited {
	var matchers []*labels.Matcher
	for _, name := range identityLabels {
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, name, sender.Get(name)))
	}
	points, classic := map[uint64]rowstore.Inherited{}, false
	s.eachLastChunk(around-s.opts.OutOfOrder.Milliseconds(), matchers, func(ls labels.Labels, c chunks.Meta) {
		classic = classic || ls.Has(leLabel) && s.opts.Histograms == Classic
		p, isHistogram := lastValue(c)
		if p.Time != 0 && (isHistogram || strings.HasSuffix(ls.Get(nameLabel), "_total")) && !strings.Contains(ls.Get(nameLabel), ":") {
			points[labels.NewBuilder(ls).Del(identityLabels...).Labels().Hash()] = p
		}
	})
	if classic { // Its histograms would look new, so it counts from its next export on.
		clear(points)
	}
	return points
}

// lastValue returns the last sample of c that is no stale marker.
func lastValue(c chunks.Meta) (p rowstore.Inherited, isHistogram bool) {
	var last *histogram.FloatHistogram
	it := c.Chunk.Iterator(nil)
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		if kind == chunkenc.ValFloat {
			if t, v := it.At(); !math.IsNaN(v) {
				p.Time, p.Number = t, v
			}
		} else if t, h := it.AtFloatHistogram(nil); !isStale(h) {
			p.Time, p.Number, last = t, h.Sum, h
		}
	}
	if last != nil {
		p.SetHistogram(new(valueOf(last)))
	}
	return p, last != nil
}

// valueOf returns the count and buckets of h.
func valueOf(h *histogram.FloatHistogram) traffic.Value {
	v := traffic.Value{Count: uint64(h.Count)}
	for it := h.PositiveBucketIterator(); it.Next(); {
		b := it.At()
		if b.Count == 0 {
			continue
		}
		if v.Buckets == nil {
			v.Offset = b.Index
		}
		v.Buckets = append(append(v.Buckets, make([]uint64, int(b.Index-v.Offset)-len(v.Buckets))...), uint64(b.Count))
	}
	if !h.UsesCustomBuckets() {
		v.Scale, v.Offset = int8(h.Schema), v.Offset-1
	}
	return v
}
