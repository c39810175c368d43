// Package thresholds has the alerts that a team sets on its traffic, such as "under 10 checkouts in five minutes".
//
// Each is judged at every full minute that its gateways have reported. Its state is not stored: it follows from the
// stored counts, so a restart and the other managers of a group arrive at the same. A trial runs the same code on
// the past.
package thresholds

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
)

const (
	day = 24 * time.Hour
	// replayFor is how far back a manager that starts judges again, to find the states.
	replayFor = day
	// resolveEvery is how often the names in filters are looked up.
	resolveEvery = 10 * time.Minute
	// lookEvery is how often the loop asks for a minute that has not been reported yet.
	lookEvery = 2 * time.Second
)

// Options configure a Service. All but Flags are required.
type Options struct {
	State *state.Store
	// Flags has the values of --alert-threshold.
	Flags    []string
	Services func() services.Directory
	Traffic  traffic.API
	// Resolve returns what some filters stand for in a group, and notices about their values.
	Resolve func(ctx context.Context, typed api.Filters, g binnacle.Group, since time.Time) (api.Filters, []api.QueryNotice)
	// Changed is called after new verdicts. isNews says that an alert has begun or ended.
	Changed func(isNews bool)
	Log     *slog.Logger
}

// A Service keeps the thresholds, and judges them. It is safe for concurrent use.
type Service struct {
	o       Options
	flags   []flagThreshold
	stored  *objects.Store[record]
	started time.Time
	// judged has a copy of each watch as of the last round, without its series. It is never changed.
	judged atomic.Pointer[map[string]watch]
}

// Open reads the thresholds. The loop of Feature judges them.
func Open(ctx context.Context, o Options) (*Service, error) {
	flags, err := parseFlags(o.Flags)
	if err != nil {
		return nil, err
	}
	s := &Service{o: o, flags: flags, started: time.Now()}
	s.judged.Store(new(map[string]watch))
	s.stored, err = objects.Open(ctx, o.State, kindOf(o.Services), o.Log)
	return s, err
}

// present returns the thresholds by their IDs.
func (s *Service) present() map[string]record {
	all := s.stored.Present()
	maps.DeleteFunc(all, func(_ string, r record) bool { return r.check() != nil })
	for _, f := range s.flags {
		for _, r := range f.records(s.o.Services()) {
			all[r.ID] = r
		}
	}
	return all
}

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
		reported, _ := l.store.Reported(func(own binnacle.Group, _ binnacle.NodeID) bool { return own == g })
		// The store needs a moment for the step that has just ended.
		until := timerange.Earlier(reported, now.Add(-lookEvery)).Truncate(time.Minute)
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
