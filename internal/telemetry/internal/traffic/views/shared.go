package views

import (
	"context"
	"fmt"
	"maps"
	"sync"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
)

// Alert rules divide the errors of a roll-up by all its requests, and several of them ask for the same window. Each
// of those reads decodes the same rows, so the rules of one round share them.

// sharedViews has the views that the queries of one context have read, with all outcomes. It is safe for concurrent use.
type sharedViews struct {
	mu   sync.Mutex
	read map[string][]*view
}

type sharedKey struct{}

// WithSharedReads returns a context whose queries read each window of a small roll-up once. They do not see
// what is written after that, so the context should be used for one moment only.
func WithSharedReads(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedKey{}, &sharedViews{read: map[string][]*view{}})
}

// eachSharedView is eachView for a caller that does not change the views.
func (r snapshot) eachSharedView(q viewQuery, room *int, f func(*view) error) error {
	roll := rollups[q.name]
	isSmall := !roll.has(byInstance) && !roll.has(byRoute)
	if r.shared == nil || !isSmall || !roll.has(byOutcome) {
		return r.eachView(q, room, f)
	}
	var ofOutcome []*labels.Matcher
	ofOutcome, q.matchers = splitMatchers(q.matchers, binnacle.LabelOutcome)
	all, err := r.shared.viewsOf(r, q, room)
	if err != nil {
		return err
	}
	for _, whole := range all {
		v := *whole
		v.series = maps.Clone(whole.series)
		maps.DeleteFunc(v.series, func(_ [2]int32, l *viewSeries) bool { return !matches(ofOutcome, l.attrSet) })
		if err := f(&v); err != nil {
			return err
		}
	}
	return nil
}

func (s *sharedViews) viewsOf(r snapshot, q viewQuery, room *int) ([]*view, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	withoutMatchers := q
	withoutMatchers.matchers = nil
	key := fmt.Sprint(withoutMatchers, q.matchers)
	if all, isRead := s.read[key]; isRead {
		return all, nil
	}
	var all []*view
	err := r.eachView(q, room, func(v *view) error {
		all = append(all, v)
		return nil
	})
	if err == nil {
		s.read[key] = all
	}
	return all, err
}
