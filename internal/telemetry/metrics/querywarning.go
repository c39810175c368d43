package metrics

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// This file warns of queries that reach back to data that has expired. A time before the store was
// created lacks nothing, so a young store does not warn.

// samplesWarning returns a warning if some of a selector's samples from mint on have expired, and otherwise nil.
func (q *querier) samplesWarning(ctx context.Context, mint int64, matchers []*labels.Matcher) error {
	if q.q.traffic == nil {
		return nil
	}
	ofTraffic, ofTSDB := q.q.traffic.SamplesWarning(mint), q.q.tsdbWarning(mint, q.q.traffic.Store().Created())
	if ofTraffic == nil && ofTSDB == nil {
		return nil
	}
	readsTraffic := inTraffic(ctx, q.q.traffic, matchers)
	virtual, _ := q.q.meta.matchVirtual(matchers)
	for _, v := range virtual {
		readsTraffic = readsTraffic || q.q.HasTraffic(v.base)
	}
	if readsTraffic {
		return ofTraffic
	}
	return ofTSDB
}

// labelsWarning returns a warning if a call for label values names a gateway's own series, and a start at
// which they have expired.
func (q trafficQuerier) labelsWarning(matchers []*labels.Matcher) error {
	hasStart := q.mint > 0
	isOwn := func(name string) bool { return views.RollupLabels(name) == nil }
	if !hasStart || len(matchers) == 0 || !slices.ContainsFunc(q.traffic.Names(matchers...), isOwn) {
		return nil
	}
	return q.traffic.SamplesWarning(q.mint)
}

// RatesWarning returns a warning if some of what a sum of rates reads has expired, and otherwise nil.
func (q *queryable) RatesWarning(ctx context.Context, rq views.RateQuery) error {
	if q.traffic == nil {
		return nil
	}
	store, from := q.traffic.Store(), rq.Start-rq.Window
	if !inTraffic(ctx, q.traffic, rq.Matchers) {
		return q.tsdbWarning(from, store.Created())
	}
	if err := q.traffic.Warning(rq); err != nil {
		return err
	}
	// An older version has kept the traffic of these times in the TSDB.
	if elsewhere := store.Elsewhere(time.UnixMilli(from), time.UnixMilli(rq.Start+int64(rq.Steps-1)*rq.Step)); len(elsewhere) > 0 {
		return q.tsdbWarning(elsewhere[0][0].UnixMilli(), elsewhere[0][0])
	}
	return nil
}

// tsdbWarning returns a warning if the TSDB, which has been written since a time, has dropped samples from mint on.
func (q *queryable) tsdbWarning(mint int64, since time.Time) error {
	expired := max(time.Now().Add(-q.s.opts.Retention).UnixMilli(), q.s.dropBefore.Load())
	if max(mint, since.UnixMilli()) >= expired {
		return nil
	}
	if oldest := q.s.Oldest(); !oldest.IsZero() && oldest.UnixMilli() <= max(mint, since.Add(time.Minute).UnixMilli()) {
		return nil // Blocks are dropped whole, so it still has them.
	}
	return fmt.Errorf("the query reaches back beyond the samples that are kept for %s, so the result lacks the time before", model.Duration(q.s.opts.Retention))
}

// warnedSet adds a warning to a set of series.
type warnedSet struct {
	storage.SeriesSet
	warning error
}

func (s warnedSet) Warnings() annotations.Annotations {
	var all annotations.Annotations
	all.Merge(s.SeriesSet.Warnings())
	return all.Add(s.warning)
}
