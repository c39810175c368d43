package metrics

import (
	"context"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/changes"
)

// ReadOnly reports whether the store refuses writes, as it does on a full disk.
func (s *Store) ReadOnly() bool { return s.space.readOnly() }

// RuleAppendable takes the series in which the rule engine records alerts. While the
// store is read-only they are dropped without an error: the rules still work.
func (s *Store) RuleAppendable() storage.Appendable { return ruleAppendable{s} }

type ruleAppendable struct{ s *Store }

func (a ruleAppendable) Appender(ctx context.Context) storage.Appender {
	return &ruleAppender{a.s.db.Appender(ctx), a.s, changes.None}
}

type ruleAppender struct {
	storage.Appender
	s      *Store
	oldest int64 // the time of its oldest sample
}

func (a *ruleAppender) Append(ref storage.SeriesRef, ls labels.Labels, t int64, v float64) (storage.SeriesRef, error) {
	a.oldest = min(a.oldest, t)
	return a.Appender.Append(ref, ls, t, v)
}

func (a *ruleAppender) AppendHistogram(ref storage.SeriesRef, ls labels.Labels, t int64, h *histogram.Histogram, fh *histogram.FloatHistogram) (storage.SeriesRef, error) {
	a.oldest = min(a.oldest, t)
	return a.Appender.AppendHistogram(ref, ls, t, h, fh)
}

func (a *ruleAppender) Commit() error {
	if a.s.ReadOnly() || a.s.space.check(time.Now()) != nil {
		return a.Rollback()
	}
	defer a.s.appends.Add(a.oldest)
	if err := a.Appender.Commit(); err != nil {
		return a.s.commitFailed(err)
	}
	return nil
}
