package thresholds

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// This file judges the present, minute by minute.

const (
	// replayFor is how far back a manager that starts judges again, to find the states.
	replayFor = day
	// resolveEvery is how often the names in filters are looked up.
	resolveEvery = 10 * time.Minute
	// lookEvery is how often the loop asks for a minute that has not been reported yet.
	lookEvery = 2 * time.Second
)

// A loop has the state of run.
type loop struct {
	*Service
	store   tally.History
	changes func() (since time.Time, hasChanged bool)
	watches map[string]*watch
	// followed is when the watches were last compared with the records.
	followed   time.Time
	isOutdated bool
}

func (s *Service) run(ctx context.Context) error {
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	following.Go(func() { s.stored.Run(ctx) })
	store, err := s.o.Traffic.History()
	if err != nil {
		return err
	}
	l := &loop{Service: s, store: store, changes: store.WatchChanges(), watches: map[string]*watch{}}
	for isBehind := false; ; {
		if !isBehind {
			l.follow(s.present())
		}
		if isBehind, err = l.round(ctx); err != nil && ctx.Err() == nil {
			s.o.Log.Error("could not judge all thresholds; will retry", "err", err)
		}
		var next <-chan time.Time
		switch {
		case isBehind && err == nil:
			next = sleep.NextTick(lookEvery)
		case len(l.watches)+len(s.flags) > 0:
			next = sleep.NextTick(time.Minute)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.stored.Changed():
			isBehind = false
		case <-next:
			isBehind = isBehind && time.Since(l.followed) < time.Minute
		}
	}
}

// follow gives each record a watch. One that has changed begins anew.
func (l *loop) follow(present map[string]record) {
	l.followed, l.isOutdated = time.Now(), true
	maps.DeleteFunc(l.watches, func(id string, w *watch) bool {
		r, exists := present[id]
		return !exists || r.Group != w.Group || r.version() != w.version()
	})
	for id, r := range present {
		if l.watches[id] == nil {
			l.watches[id] = newWatch(r)
		}
	}
}

// round judges the minutes that have been reported, and reports whether any other is past.
func (l *loop) round(ctx context.Context) (isBehind bool, err error) {
	now := time.Now()
	if since, hasChanged := l.changes(); hasChanged {
		for _, w := range l.watches {
			w.series.keep(time.Time{}, since)
		}
	}
	byGroup := map[binnacle.Group][]*watch{}
	for _, w := range l.watches {
		byGroup[w.Group] = append(byGroup[w.Group], w)
	}
	for g, watches := range byGroup {
		until := lastMinute(l.store, g, now)
		isBehind = isBehind || until.Before(now.Truncate(time.Minute))
		watches = slices.DeleteFunc(watches, func(w *watch) bool { return !w.read.Before(until) })
		if len(watches) > 0 {
			l.isOutdated = true
			err = errors.Join(err, l.judgeGroup(ctx, g, watches, until))
		}
	}
	if l.isOutdated {
		l.publish()
	}
	return isBehind, err
}

func (l *loop) judgeGroup(ctx context.Context, g binnacle.Group, watches []*watch, until time.Time) error {
	oldest := until
	for _, w := range watches {
		oldest = timerange.Earlier(oldest, w.judgedUntil(until).Add(-w.Condition.Length()))
	}
	// What is missing is asked first, so that the counts lack no more than it says.
	lacks, err := l.o.unseenOf(ctx, l.store, g, oldest.Add(-time.Hour), until)
	if err != nil {
		return err
	}
	for _, w := range watches {
		if time.Since(w.resolved) >= resolveEvery {
			w.resolve(ctx, &l.o)
		}
		after := w.judgedUntil(until)
		w.read = until
		// The hour before a window serves the counts that are spread across its start.
		since := w.series.keep(after.Add(-w.Condition.Length()-time.Hour), until)
		if _, failure := w.meter.extend(ctx, &w.series, since, until); failure != nil {
			err = errors.Join(err, failure)
			w.course.advance(until, unknown, w.Condition.Length())
			continue
		}
		w.judgeSince(after, lacks, nil)
	}
	return err
}

// judgedUntil returns the time after which windows are to be judged. A new watch begins with the last minute before it was saved.
func (w *watch) judgedUntil(until time.Time) time.Time {
	after := w.read
	if after.IsZero() {
		after = timerange.Earlier(w.At.Truncate(time.Minute), until).Add(-time.Minute)
	}
	return timerange.Later(after, until.Add(-replayFor))
}

func (l *loop) publish() {
	before := len(l.Raised())
	isNews := false
	copies := make(map[string]watch, len(l.watches))
	for id, w := range l.watches {
		one := *w
		one.series = series{}
		copies[id] = one
		old := (*l.judged.Load())[id]
		isNews = isNews || old.course.fires() != w.course.fires()
	}
	l.judged.Store(&copies)
	l.isOutdated = false
	if after := len(l.Raised()); isNews || before+after > 0 {
		l.o.Changed(isNews || before != after)
	}
}
