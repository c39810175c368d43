package notify

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// This file finds the critical alerts that reach nobody, and the receivers that keep failing. Alert rules tell the
// other receivers of both, and the first stop the heartbeat.

const (
	// patience is how long a delivery may fail before somebody hears of it.
	patience = 2 * time.Minute
	// oneMessageWithin is how long the warning about a receiver waits for a critical alert that would follow it.
	oneMessageWithin = 30 * time.Second
	// judgeEvery is how often the deliveries are judged.
	judgeEvery = 3 * time.Second
)

// A subject is a trouble in one group. Chats and programs divide alerts differently, and agree on these.
type subject struct {
	topic string
	group binnacle.Group
}

func (e entry) subjects() (all []subject) {
	groups := []binnacle.Group{groupOf(e.Alert)}
	_, hasGroup := e.Labels[binnacle.LabelGroup]
	if !hasGroup && alerting.IncidentOf(e.Alert) != "" && len(e.Incident.Groups) > 0 { // See entry.take.
		groups = e.Incident.Groups
	}
	for _, g := range groups {
		all = append(all, subject{fingerprint(alerting.TopicOf(e.Alert)), g})
	}
	return all
}

// isUrgent reports whether a step is critical news of a harm that lasts, and that nobody is known to work on.
func (n notice) isUrgent() bool {
	isNews := slices.Contains([]step{stepStart, stepEscalation, stepEpisode, stepPage, stepReturn}, n.step)
	isOver := n.resolved() || n.over() || !n.outage.Until.IsZero()
	if !isNews || isOver || n.muted || n.Incident.Acknowledged != nil || alerting.ReceiverOf(n.Alert) != "" {
		return false
	}
	severity, _ := n.says()
	return severity == api.Critical
}

// A standing says how far a receiver has got with the critical alerts.
type standing struct {
	owed  map[subject]entry
	taken map[subject]bool
	// failsSince is the time of the first failed attempt at a message that still waits, or zero.
	failsSince time.Time
}

// mayBeBehind is false if a receiver has all its messages. That is usual, and spares the judge all further work.
func (r *receiver) mayBeBehind() bool {
	if r.waiting() > 0 {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.queue {
		if !e.Failed.IsZero() {
			return true
		}
	}
	return false
}

// standing reads the latest notifications, because a failing receiver may pause for minutes.
func (r *receiver) standing(ro role, now time.Time) standing {
	s := standing{owed: map[subject]entry{}, taken: map[subject]bool{}}
	v := r.merged()
	for _, e := range v.entries {
		r.lookUp(e, v.list)
		s.add(r, ro, e, now)
		if e.resolved() && e.Next != nil { // The next conversation waits for the end of this one.
			next := &entry{Alert: *e.Next, Failed: e.Failed}
			r.lookUp(next, v.list)
			s.add(r, ro, next, now)
		}
	}
	return s
}

func (s *standing) add(r *receiver, ro role, e *entry, now time.Time) {
	// After a restart, an incident waits for traffic that confirms it. What was owed before is owed meanwhile.
	if e.isCovered && !e.Failed.IsZero() && alerting.IncidentOf(e.Alert) != "" {
		e.muted = false
	}
	n := notice{*e, e.next(r.target.format, r.opts.Repeat, now)}
	waits := n.step != "" && r.speaks(ro, e)
	if waits && !e.Failed.IsZero() && (s.failsSince.IsZero() || e.Failed.Before(s.failsSince)) {
		s.failsSince = e.Failed
	}
	for _, about := range e.subjects() {
		switch isUrgent := n.isUrgent(); {
		case isUrgent && waits:
			s.owed[about] = *e
		case !isUrgent && e.open() && !e.resolved() && e.Worst == api.Critical:
			s.taken[about] = true
		}
	}
}

// standsIn reports whether people hear in other words of an alert that a program is owed. Programs get each alert,
// and people only the incident that covers it, whose delivery is judged by itself.
func (r *receiver) standsIn(s standing, about subject, e entry) bool {
	_, owesIt := s.owed[about]
	works := s.failsSince.IsZero() && !r.choices.Load().isRemoved
	return forPeople(r.target.format) && works && !owesIt && r.filter().admits(&e)
}

// A judge follows the deliveries of all receivers.
type judge struct {
	*Notifier
	// untaken has since when each subject has been owed, and taken by nobody. It is nil before the first look.
	untaken map[subject]time.Time
}

// judgeDeliveries keeps the verdicts on the receivers up to date until ctx ends.
func (n *Notifier) judgeDeliveries(ctx context.Context) {
	j := judge{Notifier: n}
	j.look(time.Now())
	for sleep.For(ctx, judgeEvery) == nil {
		j.look(time.Now())
	}
}

func (j *judge) look(now time.Time) {
	all := j.all()
	standings := make([]standing, len(all))
	if slices.ContainsFunc(all, (*receiver).mayBeBehind) {
		ro := j.opts.role()
		for i, r := range all {
			standings[i] = r.standing(ro, now)
		}
	}
	isTaken := func(by *receiver, about subject, e entry) bool {
		for i, r := range all {
			if standings[i].taken[about] || (!forPeople(by.target.format) && r.standsIn(standings[i], about, e)) {
				return true
			}
		}
		return false
	}
	untaken := map[subject]time.Time{}
	for i, r := range all {
		var unreached, spared int64
		var isImminent bool
		for about, e := range standings[i].owed {
			if isTaken(r, about, e) {
				continue
			}
			untaken[about] = cmp.Or(untaken[about], j.untakenSince(about, e, now))
			waited := now.Sub(untaken[about])
			isImminent = isImminent || waited >= patience-oneMessageWithin
			if waited >= patience {
				unreached++
			}
			if waited >= patience && sparesPagers(all, &e) {
				spared++
			}
		}
		failsSince := standings[i].failsSince
		hasFailedLong := !failsSince.IsZero() && now.Sub(failsSince) >= patience
		r.spared.Store(spared)
		r.unreached.Store(unreached)
		r.isFailing.Store(hasFailedLong && (r.isFailing.Load() || !isImminent))
	}
	j.untaken = untaken
}

func (r *receiver) isPager() bool {
	return r.target.format == formatPagerDuty || r.target.format == formatJSON
}

// sparesPagers reports whether there are pagers, and each leaves out the environment of an alert. Nobody has then
// asked to be woken for it.
func sparesPagers(all []*receiver, e *entry) (hasPager bool) {
	for _, r := range all {
		if !r.isPager() || r.choices.Load().isRemoved {
			continue
		}
		if !r.filter().leavesOutEnvironment(e) {
			return false
		}
		hasPager = true
	}
	return hasPager
}

// mustPage reports whether the receiver with a name is owed an alert that has reached nobody, and spares no pager.
func (n *Notifier) mustPage(name string) bool {
	return slices.ContainsFunc(n.all(), func(r *receiver) bool {
		return r.name == name && r.unreached.Load() > r.spared.Load()
	})
}

// untakenSince lets the wait of the last run go on, so that a restart does not resume the heartbeat.
func (j *judge) untakenSince(about subject, e entry, now time.Time) time.Time {
	if j.untaken == nil {
		return cmp.Or(e.Failed, now)
	}
	return cmp.Or(j.untaken[about], now)
}

// noteFailure marks the messages that a failed attempt has left waiting.
func (r *receiver) noteFailure(due []notice) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range due {
		if e := r.queue[keyOf(n.Alert, r.target.format)]; e != nil {
			e.Failed = cmp.Or(e.Failed, time.Now().UTC())
		}
	}
}

// selects reports whether a receiver begins a conversation.
//
// An alert about another receiver names no service, and passes the filters of those who can act on it. PagerDuty
// never gets the warning: see hasLocked.
func (r *receiver) selects(e *entry) bool {
	switch about := alerting.ReceiverOf(e.Alert); {
	case about == r.name:
		return false
	case about != "" && e.Severity() == api.Critical && r.isPager():
		return r.notifier.mustPage(about) || !e.Failed.IsZero() // What it has failed to take stays owed.
	case about != "" && (isChat(r.target.format) || e.Severity() == api.Critical):
		return true
	}
	return r.filter().admits(e)
}
