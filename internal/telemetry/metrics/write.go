package metrics

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// WriteMetrics stores a batch of OTLP metrics. Its resources must be
// attributed: service.instance.id and the binnacle.* attributes are believed.
//
// Points that are too old, over a limit or malformed are counted in rejected and
// explained in message, for a partial success. The rest are readable when WriteMetrics
// returns, and in the log too, except for traffic: see SyncTraffic. An *Unavailable error may be retried, and nothing then
// counts twice.
//
// WriteMetrics does not change md and keeps nothing of it. It is safe for
// concurrent use; batches of one resource wait for each other.
func (s *Store) WriteMetrics(ctx context.Context, o binnacle.Origin, md *wire.Metrics) (rejected int, message string, err error) {
	if err := ctx.Err(); err != nil {
		return 0, "", err
	}
	now := time.Now()
	s.ender.gate.RLock()
	defer s.ender.gate.RUnlock()
	if err := s.space.check(now); err != nil {
		if s.traffic != nil {
			s.countOnly(o, md)
		}
		return 0, "", err
	}
	w := writers.Get().(*writer)
	defer w.release()
	w.begin(s, o, now)
	w.app = s.appender(ctx, !s.opts.Discard)
	// A batch of one resource, as nearly all are, stays locked until it is stored.
	w.buckets.recycler.begin(len(md.Resources) == 1, now, s.knownSince.Load())
	for i := range md.Resources {
		w.unlockResource()
		if err := w.resource(&md.Resources[i]); err != nil {
			return 0, "", err
		}
	}
	if len(md.Resources) > 1 {
		w.unlockResource()
	}
	err = w.commit()
	w.buckets.recycler.endBatch(err == nil)
	if err != nil {
		return 0, "", err
	}
	if rejected = w.rejected.total(); rejected > 0 {
		message = w.rejected.message(s.opts)
	}
	return rejected, message, nil
}

// writer is the state and scratch memory of one WriteMetrics.
type writer struct {
	s      *Store
	origin binnacle.Origin
	app    storage.AppenderV2
	now    time.Time
	limit  int64 // newest allowed time, Unix ms

	claims        claims
	rejected      rejections
	points        int
	hits, misses  int
	added         int // points to the cache
	uncached      int
	late          int // points that are older than the newest of their metric
	exemplarCount int
	exemplarsLost int

	resKey     []byte // of the resource being written
	locked     *resource
	prevFamily *family // the family before, in the resource
	prevPoint  *point  // the point before, in the family
	labels     labelBuilder
	buckets    bucketEncoder
	expo       expo
	explicit   explicit
	exs        []exemplar.Exemplar
	queued     []queuedPoint
	taken      []int          // the metrics of the resource that are traffic
	tapOnly    bool           // see tapQueued
	full       bool           // the disk takes nothing
	lastPoints lastPointsFunc // may be nil
}

var writers = sync.Pool{New: func() any { return new(writer) }}

func (w *writer) begin(s *Store, o binnacle.Origin, now time.Time) {
	w.s, w.origin = s, o
	w.now, w.claims = now, newClaims()
	w.lastPoints, _ = s.continued.Load().(lastPointsFunc)
	w.limit = w.now.Add(s.opts.MaxAhead).UnixMilli()
}

// release gives the scratch memory back, and ends an appender that a panic
// would leave open: the TSDB waits for all of them.
func (w *writer) release() {
	w.unlockResource()
	w.s.cache.points.Add(int64(w.added))
	if w.app != nil {
		_ = w.app.Rollback()
	}
	clear(w.exs)
	w.buckets.recycler.endBatch(false)
	*w = writer{resKey: w.resKey[:0], labels: w.labels, buckets: w.buckets, expo: w.expo, explicit: explicit{counts: w.explicit.counts}, exs: w.exs[:0], taken: w.taken, queued: w.queued[:0]}
	w.labels.truncated = 0
	clear(w.labels.list)
	writers.Put(w)
}

// commit stores the batch and updates the counters.
func (w *writer) commit() error {
	start := time.Now()
	err := w.app.Commit()
	w.app = nil
	if err != nil {
		return w.s.commitFailed(err)
	}
	w.s.ender.late.Add(int64(w.late))
	m := w.s.self
	m.commitSeconds.UpdateDuration(start)
	m.points.Add(w.points - w.rejected.total())
	m.hits.Add(w.hits)
	m.misses.Add(w.misses)
	m.uncached.Add(w.uncached)
	m.exemplars.Add(w.exemplarCount - w.exemplarsLost)
	m.exemplarsLost.Add(w.exemplarsLost)
	m.truncated.Add(w.labels.truncated)
	for why, n := range w.rejected.n {
		m.rejected[why].Add(n)
	}
	return nil
}

// enter returns the cached resource of rm, locked.
func (w *writer) enter(rm *wire.Resource) *resource {
	w.locked, w.prevFamily = w.lockResource(rm.Attrs), nil
	w.locked.used = w.now
	return w.locked
}

// resource appends all of one resource and leaves it locked.
func (w *writer) resource(rm *wire.Resource) error {
	res := w.enter(rm)
	newest, err := w.traffic(res, rm)
	if err != nil {
		return err
	}
	for i := range rm.Metrics {
		if m := &rm.Metrics[i]; (m.Name != sparse.MarkMetric || !w.origin.Managed) && !slices.Contains(w.taken, i) {
			newest = max(newest, w.metric(res, rm, m))
		}
	}
	if newest != math.MinInt64 {
		w.targetInfo(res, newest)
	}
	return nil
}

// metric appends the points of one metric and returns the newest time stored.
func (w *writer) metric(res *resource, rm *wire.Resource, m *wire.Metric) int64 {
	n := len(m.Points)
	if n == 0 {
		return math.MinInt64
	}
	w.points += n
	k, ok := kindOf(m)
	if !ok {
		w.rejected.add(n, m.Name, errors.New("metric has no aggregation temporality: want cumulative or delta"))
		return math.MinInt64
	}
	fam, err := w.family(res, familyKey{m.Name, m.Unit, m.Scope, m.ScopeVersion, k}, m.Description)
	if err != nil {
		w.rejected.add(n, m.Name, err)
		return math.MinInt64
	}
	fam.points.reserve(n)
	w.prevPoint = nil
	if millis(m.Points[0].Time) < fam.at {
		w.late += n
	}
	newest := w.export(res, fam, rm, m)
	if newest == 0 {
		return math.MinInt64
	}
	return newest
}

// all appends every point of m.
func (w *writer) all(res *resource, fam *family, m *wire.Metric) {
	for i := range m.Points {
		if p := w.find(res, fam, &m.Points[i]); p != nil {
			w.store(res, fam, p, &m.Points[i])
		}
	}
}

// find returns the point for dp, or counts dp as rejected and returns nil.
func (w *writer) find(res *resource, fam *family, dp *wire.Point) (p *point) {
	_, err := w.timestamp(dp.Time)
	if err == nil {
		p, err = w.point(res, fam, dp)
	}
	if err != nil {
		w.rejected.add(1, fam.name, err)
		return nil
	}
	return p
}

// store appends dp to the series of p, or counts it as rejected and returns false.
func (w *writer) store(res *resource, fam *family, p *point, dp *wire.Point) bool {
	var err error
	switch t := millis(dp.Time); fam.key.kind {
	case kindHistogram, kindHistogramDelta:
		err = w.explicitPoint(res, fam, p, dp, t)
	case kindExponential, kindExponentialDelta:
		err = w.exponential(fam, p, dp, t)
	case kindSummary:
		err = w.summary(res, fam, p, dp, t)
	default:
		err = w.number(fam, p, dp, t)
	}
	if err != nil {
		w.rejected.add(1, fam.name, err)
	}
	return err == nil
}

// timestamp validates a point's time and returns it in Unix milliseconds.
func (w *writer) timestamp(ts uint64) (int64, error) {
	t := millis(ts)
	switch {
	case ts == 0:
		return 0, errNoTime
	case t > w.limit:
		return 0, errAhead
	}
	return t, nil
}

// stored filters an append's error. Rejected exemplars do not fail the sample.
func (w *writer) stored(err error) error {
	if err == nil {
		return nil // before errors.As, which allocates
	}
	var partial *storage.AppendPartialError
	if errors.As(err, &partial) {
		w.exemplarsLost += len(partial.ExemplarErrors)
		return nil
	}
	return err
}

var staleNaN = math.Float64frombits(value.StaleNaN)

// staleHistogram returns the sample that ends a histogram series: the sender
// has no value for this time.
func staleHistogram() *histogram.Histogram { return &histogram.Histogram{Sum: staleNaN} }
