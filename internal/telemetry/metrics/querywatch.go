package metrics

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/changes"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/internal/querycache"
)

// This file tells the cache of answers what has changed in the TSDB and in the store of traffic.

// watch implements querycache.Watch.
type watch struct {
	q       *queryable
	appends changes.Version
	// blocks are those of the TSDB. Expiry and repairs replace them, and so does a compaction every few hours.
	blocks     []ulid.ULID
	traffic    rowstore.Version
	dependence *views.Dependence
}

// Watch implements querycache.Source.
func (q *queryable) Watch(ctx context.Context) (context.Context, querycache.Watch) {
	if !tally.ReadsStore(ctx) {
		return ctx, nil
	}
	w := &watch{q: q, appends: q.s.appends.Version(), blocks: blockIDs(q.s.db)}
	if q.traffic != nil {
		w.traffic = q.traffic.Store().Version()
	}
	ctx, w.dependence = views.WithDependence(ctx)
	return ctx, w
}

func blockIDs(db *tsdb.DB) (all []ulid.ULID) {
	for _, b := range db.Blocks() {
		all = append(all, b.Meta().ULID)
	}
	return all
}

// changedFrom returns the oldest time that has changed in each store.
func (w *watch) changedFrom() (inTSDB, inTraffic int64) {
	inTSDB, inTraffic = w.q.s.appends.Since(w.appends), changes.None
	if !slices.Equal(blockIDs(w.q.s.db), w.blocks) {
		inTSDB = changes.All
	}
	if w.q.traffic != nil {
		inTraffic = w.q.traffic.Store().ChangedSince(w.traffic)
	}
	return inTSDB, inTraffic
}

func (w *watch) ValidBefore() int64 {
	inTSDB, inTraffic := w.changedFrom()
	return min(inTSDB, w.dependence.ValidBefore(inTraffic))
}

func (w *watch) Changed() bool { return min(w.changedFrom()) != changes.None }

// newAppender begins a write to the TSDB. Every write must come from here or from RuleAppendable, or
// cached answers would hide it.
func (s *Store) newAppender() storage.AppenderV2 {
	return &watchedAppender{AppenderV2: s.db.AppenderV2(context.Background()), log: &s.appends, oldest: math.MaxInt64}
}

// A watchedAppender records the time of its oldest sample when it commits.
type watchedAppender struct {
	storage.AppenderV2
	log    *changes.Log
	oldest int64
}

func (a *watchedAppender) Append(ref storage.SeriesRef, ls labels.Labels, st, t int64, v float64, h *histogram.Histogram, fh *histogram.FloatHistogram, o storage.AppendV2Options) (storage.SeriesRef, error) {
	ref, err := a.AppenderV2.Append(ref, ls, st, t, v, h, fh, o)
	if t < a.oldest && isStored(err) {
		a.oldest = t
	}
	return ref, err
}

// isStored reports whether an append has taken its sample, if perhaps not the exemplars.
func isStored(err error) bool {
	_, exemplarsOnly := errors.AsType[*storage.AppendPartialError](err)
	return err == nil || exemplarsOnly
}

func (a *watchedAppender) Commit() error {
	err := a.AppenderV2.Commit()
	if a.oldest != math.MaxInt64 {
		a.log.Add(a.oldest)
	}
	return err
}

// GetRef implements storage.GetRef, as the TSDB's appender does.
func (a *watchedAppender) GetRef(ls labels.Labels, hash uint64) (storage.SeriesRef, labels.Labels) {
	return a.AppenderV2.(storage.GetRef).GetRef(ls, hash)
}
