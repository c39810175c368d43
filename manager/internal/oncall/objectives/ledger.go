package objectives

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
)

// This file keeps in memory what the loop would otherwise read every ten seconds: the hours of each window, and the
// last minutes. The store of traffic says from when its counts have changed, and one read renews all objectives.

const (
	// minutesKept is how far the minutes reach back at least. They begin on the hour, where the hours end.
	minutesKept = time.Hour
	// reportsLast is how long the spans of a group are merely extended while its exports arrive.
	reportsLast = 10 * time.Minute
)

// A ledger has the verdicts of the objectives that are set in the manager.
type ledger struct {
	// turn holds a token while the rest is used. A caller can give up waiting for it.
	turn chan struct{}

	changes  func() (since time.Time, hasChanged bool)
	accounts map[accountKey]*account
	groups   map[binnacle.Group]*groupReports
	// present is the range of all accounts, and latest has the deliveries of the last update.
	present storedRange
	latest  deliveries
	now     time.Time
	// gaps has the start of the first gap of each window, for one update.
	gaps map[groupWindow]time.Time
}

// An accountKey has all that verdicts depend on, so a new target needs no read.
type accountKey struct {
	verdicts.Subject
	window time.Duration
}

type groupWindow struct {
	group binnacle.Group
	since int64
}

func accountKeyOf(set setting) accountKey { return accountKey{set.subject(), set.terms().Window} }

// An account has the steps with requests, the oldest first.
type account struct {
	// steps are hours or days up to the start of the minutes.
	steps []step
	// minutesSince is where the minutes begin. It is zero before the first read.
	minutesSince time.Time
	// settled is the sum of the steps from settledSince up to the minutes, unless that time is zero.
	settled      verdicts.Counts
	settledSince time.Time
}

type step struct {
	start, end int64 // in Unix seconds
	verdicts.Counts
}

// from returns the index of the first step that begins at a time or later.
func (a *account) from(t time.Time) int {
	i, _ := slices.BinarySearchFunc(a.steps, t.Unix(), func(s step, start int64) int { return int(s.start - start) })
	return i
}

type groupReports struct {
	reports
	since, read time.Time
}

func (g *groupReports) hasResumedAfter(t time.Time) bool {
	return len(g.spans) > 1 && g.spans[len(g.spans)-1].From.After(t)
}

func newLedger() *ledger {
	return &ledger{turn: make(chan struct{}, 1), accounts: map[accountKey]*account{}, groups: map[binnacle.Group]*groupReports{}}
}

// withLedger calls f when the ledger is up to date for some settings. It keeps the accounts of all that are stored.
func (s *Service) withLedger(ctx context.Context, needed []setting, f func(*ledger)) error {
	l := s.ledger
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	wanted := map[accountKey]bool{}
	for _, set := range slices.Concat(needed, s.settingsBeside(nil)) {
		wanted[accountKeyOf(set)] = true
	}
	maps.DeleteFunc(l.accounts, func(k accountKey, _ *account) bool { return !wanted[k] })
	if len(wanted) == 0 {
		clear(l.groups)
		return nil
	}
	for k := range wanted {
		if l.accounts[k] == nil {
			l.accounts[k] = new(account)
		}
	}
	now := time.Now()
	r, err := s.storedRange(now.Add(-time.Hour), now.Add(tally.Step))
	if err == nil {
		err = l.update(ctx, r, now)
	}
	if err != nil {
		clear(l.accounts) // They lack a change that the store will not tell again.
		clear(l.groups)
		return err
	}
	f(l)
	return nil
}

func (s *Service) evaluateSettings(ctx context.Context, all []setting) (list []api.Objective, _ error) {
	err := s.withLedger(ctx, all, func(l *ledger) {
		for _, set := range all {
			list = append(list, l.objective(set))
		}
	})
	return list, err
}

func (l *ledger) update(ctx context.Context, r storedRange, now time.Time) error {
	if !maps.Equal(r.store.heirs, l.present.store.heirs) { // A service has gained or lost its past.
		for k := range l.accounts {
			l.accounts[k] = new(account)
		}
		clear(l.groups)
	}
	if l.changes == nil {
		l.changes = r.store.WatchChanges()
	}
	changed, hasChanged := l.changes()
	l.present, l.now = r, now
	l.latest = deliveriesOf(r.store)
	l.gaps = map[groupWindow]time.Time{}

	// The accounts that need the same steps are read together.
	minutesSince := now.Add(-minutesKept).Truncate(time.Hour)
	stale := map[int64][]accountKey{}
	oldest := map[binnacle.Group]time.Time{}
	for k, a := range l.accounts {
		start := l.startOf(k)
		if known, isKnown := oldest[k.Group]; !isKnown || start.Before(known) {
			oldest[k.Group] = start
		}
		a.steps = slices.Delete(a.steps, 0, a.from(start))
		from := a.staleSince(changed, hasChanged, minutesSince)
		if from.Before(minutesSince) {
			from = r.align(timerange.Later(from.Truncate(time.Hour), start))
			a.settledSince = time.Time{}
		}
		if from.Before(now) {
			stale[from.Unix()] = append(stale[from.Unix()], k)
		}
		a.minutesSince = minutesSince
	}
	for from, keys := range stale {
		if err := l.read(ctx, keys, time.Unix(from, 0), minutesSince); err != nil {
			return err
		}
	}
	maps.DeleteFunc(l.groups, func(g binnacle.Group, _ *groupReports) bool { return oldest[g].IsZero() })
	for g, since := range oldest {
		if known := l.groups[g]; known != nil && hasChanged && known.hasResumedAfter(changed) {
			delete(l.groups, g) // Late exports may have filled the silence.
		}
		if err := l.updateReports(ctx, g, since); err != nil {
			return err
		}
	}
	return nil
}

// startOf returns the start of an account's window.
func (l *ledger) startOf(k accountKey) time.Time {
	return l.present.align(windowStart(k.window, l.now))
}

// staleSince returns the time from which an account must be read again. That is in the future if it need not.
func (a *account) staleSince(changed time.Time, hasChanged bool, minutesSince time.Time) time.Time {
	from := time.Now().Add(time.Hour)
	if hasChanged {
		from = changed.Truncate(time.Minute)
	}
	if !a.minutesSince.Equal(minutesSince) { // It is new, or its oldest minutes become an hour.
		from = timerange.Earlier(from, timerange.Earlier(a.minutesSince, minutesSince))
	}
	return from
}

// read replaces the steps of some accounts from a time on.
func (l *ledger) read(ctx context.Context, keys []accountKey, from, minutesSince time.Time) error {
	edges := []time.Time{from}
	if from.Before(minutesSince) {
		past := l.present
		past.since, past.until = from, minutesSince
		edges = past.hours()
	}
	for !edges[len(edges)-1].After(l.now) {
		edges = append(edges, edges[len(edges)-1].Add(time.Minute))
	}
	subjects := make([]verdicts.Subject, len(keys))
	for i, k := range keys {
		subjects[i] = k.Subject
	}
	all, err := verdicts.Read(ctx, l.present.store, subjects, edges)
	if err != nil {
		return err
	}
	for i, k := range keys {
		a := l.accounts[k]
		a.steps = a.steps[:a.from(from)]
		for j, c := range all[i] {
			if c.Requests > 0 {
				a.steps = append(a.steps, step{edges[j].Unix(), edges[j+1].Unix(), c})
			}
		}
	}
	return nil
}

// updateReports reads the spans of a group again, unless its exports have merely gone on.
func (l *ledger) updateReports(ctx context.Context, g binnacle.Group, since time.Time) error {
	known, latest := l.groups[g], l.latest.of(g)
	if known != nil && !since.Before(known.since) && l.now.Sub(known.read).Abs() < reportsLast {
		if len(known.spans) == 0 && !latest.newest.After(known.read) {
			return nil
		}
		if n := len(known.spans); n > 0 && latest.newest.Sub(known.spans[n-1].To) <= latest.patience/2 {
			known.spans[n-1].To = timerange.Later(known.spans[n-1].To, latest.newest)
			return nil
		}
	}
	r := l.present
	r.since = since
	read, err := r.reports(ctx, g)
	l.groups[g] = &groupReports{read, since, l.now}
	return err
}

// objective returns how a setting stands. The ledger must have its account.
func (l *ledger) objective(set setting) api.Objective {
	k := accountKeyOf(set)
	a, of, latest := l.accounts[k], l.groups[set.Group].reports, l.latest.of(set.Group)
	r := l.present
	r.since = l.startOf(k)

	minutes := a.from(a.minutesSince)
	if !a.settledSince.Equal(r.since) {
		a.settled, a.settledSince = verdicts.Counts{}, r.since
		for _, s := range a.steps[:minutes] {
			a.settled.Add(s.Counts)
		}
	}
	total := a.settled
	t := standing{terms: set.terms(), now: l.now}
	lastHour := l.now.Add(-time.Hour).Truncate(time.Minute).Unix()
	for _, s := range a.steps[minutes:] {
		total.Add(s.Counts)
		if s.start >= lastHour {
			t.addMinute(api.BudgetStep{Time: time.Unix(s.start, 0).UTC(), ObjectiveCounts: s.ObjectiveCounts})
		}
	}
	for _, s := range a.steps[a.from(slowWindowStart(l.now)):] {
		t.addHour(time.Unix(s.start, 0), s.ObjectiveCounts)
	}
	t.window = total.ObjectiveCounts

	if n := len(of.spans); n > 0 && latest.newest.IsZero() {
		latest.newest = of.spans[n-1].To
	}
	since := timerange.Later(r.since, of.first).UTC()
	o := t.objective(set.id(), since, latest.newest.UTC(), latest.patience)
	o.InManager, o.Version = true, set.version()
	o.WithoutPlanned = set.WithoutPlanned
	silent := r.silenceOf(set.Group, of.spans, since, l.now, latest.patience)
	o.Unreported = silent.unreported.Seconds()
	o.IncompleteSince = l.incompleteSince(r, set.Group)
	o.Caveats = api.Caveats{UnreportedEstimated: of.isEstimate && o.Unreported > 0, Untimed: total.Untimed, MaybeSlow: total.MaybeSlow}
	o.Caveats.ManagerAbsent = silent.absent.Seconds()
	o.Caveats.Unstored = silent.unstored.Seconds()
	o.Caveats.Lost = silent.erased.Seconds()
	o.Caveats.Spread = silent.spread.Seconds()
	for i := len(a.steps) - 1; total.Untimed > 0 && o.Caveats.TimedSince.IsZero(); i-- {
		if a.steps[i].Untimed > 0 {
			o.Caveats.TimedSince = time.Unix(a.steps[i].end, 0).UTC()
		}
	}
	return o
}

func (l *ledger) incompleteSince(r storedRange, g binnacle.Group) time.Time {
	key := groupWindow{g, r.since.Unix()}
	since, isKnown := l.gaps[key]
	if !isKnown {
		since = r.gaps(g).IncompleteSince
		l.gaps[key] = since
	}
	return since
}

// course returns the steps of a setting's window, and their length in seconds. They are minutes if the ledger has those
// from since on.
func (l *ledger) course(set setting, since time.Time) (course []api.BudgetStep, seconds float64) {
	a := l.accounts[accountKeyOf(set)]
	length := consumers.Minutes.Step
	if since.Before(a.minutesSince) {
		length = max(l.present.store.Resolution(since), consumers.Hours.Step)
	}
	course = []api.BudgetStep{}
	for _, s := range a.steps {
		start := time.Unix(s.start, 0).Truncate(length).UTC()
		if len(course) == 0 || !course[len(course)-1].Time.Equal(start) {
			course = append(course, api.BudgetStep{Time: start})
		}
		add(&course[len(course)-1].ObjectiveCounts, s.ObjectiveCounts)
	}
	return course, length.Seconds()
}
