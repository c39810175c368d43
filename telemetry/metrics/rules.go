package metrics

import (
	"context"
	"time"

	"github.com/prometheus/prometheus/storage"
)

// ReadOnly reports whether the store refuses writes, as it does on a full disk.
func (s *Store) ReadOnly() bool { return s.space.readOnly() }

// RuleAppendable takes the series in which the rule engine records alerts. While the
// store is read-only they are dropped without an error: the rules still work.
func (s *Store) RuleAppendable() storage.Appendable { return ruleAppendable{s} }

type ruleAppendable struct{ s *Store }

func (a ruleAppendable) Appender(ctx context.Context) storage.Appender {
	return ruleAppender{a.s.db.Appender(ctx), a.s}
}

type ruleAppender struct {
	storage.Appender
	s *Store
}

func (a ruleAppender) Commit() error {
	if a.s.ReadOnly() || a.s.space.check(time.Now()) != nil {
		return a.Rollback()
	}
	if err := a.Appender.Commit(); err != nil {
		return a.s.commitFailed(err)
	}
	return nil
}
