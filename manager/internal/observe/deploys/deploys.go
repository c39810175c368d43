// Package deploys finds and judges the deploys of unmanaged gateways. It never acts on them.
//
// The store of traffic says which processes have run. changes.go finds those that have replaced others, and
// course.go says which of these changes are one deploy. traffic.go reads the requests of old and new processes,
// blame.go takes out what a deploy cannot have caused, and verdict.go lets package gate judge the rest.
// baseline.go chooses the version to compare with, past.go reads what happened before the deploy, and outage.go finds
// the outages in it. followup.go judges on after harm that may have been meant, and excuses.go says what did not count.
// knownharm.go remembers the failures of failed deploys, and lostbackends.go tells their return from an outage.
// unanswered.go finds the endpoints that may hang. quiet.go judges the endpoints that have too few earlier requests for the gate.
// preflights.go and denials.go look at what browsers and strangers get, and seen.go sums up the evidence.
// gaps.go finds the times that the store lacks. presence.go says whether a service has come back, and renames.go follows it to another name.
// aftermath.go says what has become of a failed deploy, and recovery.go whether its endpoints serve again.
// history.go reads the traffic for the check of a file.
// crashloop.go finds processes that keep restarting, and attention.go tells of them.
//
// The event log is the only record (record.go). The leader derives all else anew, so any manager can take over.
package deploys

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
)

const (
	roundEvery   = time.Second
	roundTimeout = 30 * time.Second
	// A round that begins stalledAfter the one before shows that the manager was suspended.
	stalledAfter = 15 * time.Second
	// catchUp lets a new leader read the last events of the one before.
	catchUp = 3 * time.Second
	// runsWithin is how long ended processes are considered. A deploy must be noticed within noticeWithin,
	// so that the processes before it are still known.
	runsWithin   = time.Hour
	noticeWithin = 20 * time.Minute
)

// Options configure a Watcher. All are required.
type Options struct {
	// Runs returns the processes that have exported since a time.
	Runs func(since time.Time) []tally.Run
	// Refusal returns a refusal of exports that can explain why a group has been silent since a time, or nil.
	Refusal func(g binnacle.Group, since time.Time) *api.RefusedSender
	// Renames returns the recent renames of services, the oldest first.
	Renames func() []senders.Rename
	Traffic tally.Metrics
	Events  *events.Log
	// Leads reports whether this manager leads, and has the telemetry of its group.
	Leads func() bool
	Log   *slog.Logger
	// Services returns the names of the groups. It may be nil.
	Services func() services.Directory
	// OfBackends lists the deploys of backends that a function chooses, the newest first. It may be nil.
	OfBackends func(ctx context.Context, chooses func(api.BackendDeploy) bool, limit int) []api.Deploy
}

// A Watcher records deploys and their verdicts. It is safe for concurrent use.
type Watcher struct {
	o       Options
	opened  time.Time
	pending atomic.Pointer[map[uint64]api.Deploy] // the deploys that are being judged, as of the last round
	// returned is when this manager last began to lead, or went on after a stall.
	returned atomic.Pointer[time.Time]
	records  *Records

	// Only Run uses the rest.
	leadsSince time.Time
	latest     map[service]recorded
	lastEvent  uint64
	trials     map[service]*trial
	renames    renames
	// recoveriesAt is when the bad deploys were last looked at.
	recoveriesAt time.Time
}

// New returns a Watcher that is ready to Run.
func New(o Options) *Watcher {
	w := &Watcher{o: o, opened: time.Now(), records: NewRecords(o.Events), latest: map[service]recorded{}, trials: map[service]*trial{}}
	w.pending.Store(new(map[uint64]api.Deploy))
	w.returned.Store(&w.opened)
	return w
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	var failing bool
	w.leadsSince = time.Now()
	lastRound := time.Now()
	for sleep.ToTick(ctx, roundEvery) == nil {
		now := time.Now().Round(0) // The monotonic clock stands still while a machine sleeps.
		if now.Sub(lastRound) > stalledAfter || !w.o.Leads() {
			w.returned.Store(&now)
		}
		lastRound = now
		if !w.o.Leads() {
			w.leadsSince = time.Now()
			clear(w.trials)
		}
		if time.Since(w.leadsSince) < catchUp {
			continue
		}
		err := w.round(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			w.o.Log.Warn("could not follow the deploys of unmanaged gateways; will retry", "err", err)
		}
		failing = err != nil
	}
	return nil
}

func (w *Watcher) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	w.renames = w.o.Renames()
	w.moveRenamed()
	err := w.readLatest(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	runs := w.renames.byService(w.o.Runs(now.Add(-runsWithin)))
	for of, d := range w.latest {
		switch {
		case runs[of] != nil:
		case isOpen(d.Deploy):
			runs[of] = nil // It still needs its verdict.
		default:
			delete(w.latest, of)
		}
	}
	for of, list := range runs {
		err = errors.Join(err, w.follow(ctx, of, newFleet(list, now, w.leadsSince)))
	}
	pending := map[uint64]api.Deploy{}
	for _, t := range w.trials {
		pending[t.deploy.ID] = t.report()
	}
	w.pending.Store(&pending)
	return errors.Join(err, w.noteRecoveries(ctx, runs, now))
}

// follow records the next deploy of a service, or else judges its latest.
func (w *Watcher) follow(ctx context.Context, of service, f *fleet) error {
	d := w.latest[of]
	c := f.courseOf(d)
	if d.ID != 0 && isOpen(d.Deploy) {
		report, err := w.judge(ctx, of, f, c)
		if err != nil || isOpen(report) {
			return err
		}
	}
	delete(w.trials, of)
	if c.next == nil {
		return nil
	}
	return w.recordStart(ctx, api.Deploy{
		Group: of.group, Service: of.name, Version: c.next.new.Version, PreviousVersion: c.next.previousVersion,
		Started: c.next.new.Start.UTC(), Detected: f.now.UTC(),
	})
}

// judge advances the trial of a service's latest deploy, and records its verdict or the end of its follow-up.
// It returns the deploy as it stands then.
func (w *Watcher) judge(ctx context.Context, of service, f *fleet, c course) (api.Deploy, error) {
	d := w.latest[of]
	t := w.trials[of]
	if t == nil || !t.isAbout(d.Deploy, c) {
		t = newTrial(d, c, f.interval)
		t.groups = w.renames.groupsOf(of)
		t.presence = func() api.Presence { return w.Presence(of.group, of.name, d.Started) }
		w.trials[of] = t
	}
	err := t.advance(ctx, tally.Reader{Metrics: w.o.Traffic}, f, c)
	report := t.report()
	switch {
	case err != nil || t.deploy.Result == "":
		return report, err
	case t.isFollowUp():
		return report, w.recordFollowUp(ctx, report)
	}
	return report, w.recordVerdict(ctx, report)
}
