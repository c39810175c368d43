package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

const (
	// leaderLostWithin is how long a leader can be gone before that is noticed.
	leaderLostWithin = 15 * time.Second
	// settle is how long a new leader leaves conversations open or closed as it finds them. Its rules
	// may be one evaluation behind those of the last leader.
	settle = 30 * time.Second
	// handover is how long a follower keeps a resolved alert of which the receiver knows nothing. The
	// leader may have died while it sent the start.
	handover = time.Minute
	// idWithin is how long a first message waits for the id of its incident.
	idWithin = 6 * time.Second
	// storeTimeout is how long the control state may delay the next message.
	storeTimeout = 2 * time.Second
)

// role is a manager's place in its group at one moment.
type role struct {
	leads  bool
	cutOff time.Time
	voice  Voice
}

func (o *Options) role() role {
	ro := role{leads: o.Leads == nil || o.Leads(), voice: o.voice()}
	if o.CutOffSince != nil {
		ro.cutOff = o.CutOffSince()
	}
	return ro
}

// private reports whether a conversation is this manager's alone, whether it leads or not.
func (r *receiver) private(e *entry) bool {
	if forPeople(r.target.format) && alerting.IsOfDisk(e.Alert) { // Only some alerts of that topic name their manager.
		return true
	}
	return r.target.format == formatAlertmanager || r.opts.Instance != "" && e.Labels[binnacle.LabelInstance] == r.opts.Instance
}

// speaks reports whether this manager sends the messages of a conversation. One that is cut off
// leaves earlier alerts alone: missing data would resolve them falsely.
func (r *receiver) speaks(ro role, e *entry) bool {
	if _, isHeard := ro.voice.since(e); !isHeard {
		return false
	}
	return ro.leads || r.private(e) || !ro.cutOff.IsZero() && !e.Shared && e.Since.After(ro.cutOff.Add(-leaderLostWithin))
}

// waiting counts the conversations that have a message to send.
func (r *receiver) waiting() (n int) {
	ro, now := r.opts.role(), time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.queue {
		if r.speaks(ro, e) && e.next(r.target.format, r.opts.Repeat, now) != "" {
			n++
		}
	}
	return n
}

// due returns the messages to send now, firing alerts first, and forgets the conversations that are
// finished. soon is set if another message waits for its id, or for the incident of another group.
func (r *receiver) due() (due []notice, soon bool) {
	ro := r.opts.role() // first, since a manager that leads has all that its predecessor stored
	v := r.merged()
	maps.DeleteFunc(v.entries, func(_ string, e *entry) bool { return !r.lookUp(e, v.list) })
	r.spare(v.entries)
	now := time.Now()
	if !ro.leads {
		r.followed = now
	}
	if !ro.cutOff.IsZero() {
		r.leaderless = now
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, found := range v.entries {
		e := r.queue[key]
		if e != nil && found.isReplaced && e.open() {
			e.Ended, e.isReplaced = cmp.Or(e.Ended, found.Ended), true
			e.Next = cmp.Or(e.Next, found.Next)
		}
		if e == nil || e.resolved() != found.resolved() || e.Severity() != found.Severity() {
			continue // the update that changed it has asked for another round
		}
		e.Incident, e.outage, e.located, e.muted = found.Incident, found.outage, found.located, found.muted
		e.mark = found.mark
		if (found.hasPages || r.target.format == formatJSON) && e.hasReusedKey() {
			e.abandon()
			continue
		}
		e.isRetold = found.isRetold
		e.allClear = found.allClear
		e.returnedGroups = found.returnedGroups
		next := e.next(r.target.format, r.opts.Repeat, now)
		_, isStored := v.stored[key]
		takesOver := ro.leads && !r.private(e) && now.Sub(r.followed) < settle
		switch {
		case next == "":
			if e.resolved() && !isStored {
				delete(r.queue, key)
			}
		case !r.speaks(ro, e):
			if e.resolved() && !e.open() && min(now.Sub(e.Ended), now.Sub(r.leaderless)) > handover {
				delete(r.queue, key)
			}
		case takesOver && (next == stepEnd || e.Closed):
		case next == stepStart && (ro.leads || ro.cutOff.IsZero() && alerting.IncidentOf(e.Alert) != "") &&
			found.awaitsID && e.Incident.ID == "" && now.Sub(e.queued) < idWithin:
			soon = true
		case next == stepGroupEnd:
			found.returnedGroups = found.untoldReturns(now)
			due = append(due, notice{*found, next})
		default:
			due = append(due, notice{*found, next})
		}
	}
	// The incidents of all entries must be up to date for this.
	due = slices.DeleteFunc(due, func(n notice) bool {
		waits := n.step == stepStart && len(r.awaitedLocked(&n.entry, now)) > 0
		soon = soon || waits
		return waits
	})
	slices.SortFunc(due, func(a, b notice) int { return cmp.Or(a.Ended.Compare(b.Ended), alerting.Compare(a.Alert, b.Alert)) })
	if forPeople(r.target.format) {
		slices.SortStableFunc(due, func(a, b notice) int { return cmp.Compare(b.urgency(), a.urgency()) })
	}
	return due, soon
}

// spare mutes the thresholds whose requests this receiver knows from a critical incident.
func (r *receiver) spare(entries map[string]*entry) {
	isPaged := map[string]bool{}
	for _, e := range entries {
		if e.open() && e.Worst == api.Critical && alerting.IncidentOf(e.Alert) != "" {
			isPaged[alerting.Key(e.Alert)] = true
		}
	}
	for _, e := range entries {
		canWait := !e.open() && !e.muted && r.target.format != formatAlertmanager
		if canWait && slices.ContainsFunc(e.sparedBy, func(key string) bool { return isPaged[key] }) {
			e.muted, e.isCovered = true, true
		}
	}
}

// urgency orders the notices for people. A phone shows only the first line of a message.
func (n notice) urgency() int {
	const ended, recovered, known, news = 0, 1, 2, 3

	severity, _ := n.says()
	switch n.step {
	case stepEnd, stepGroupEnd:
		return ended
	case stepRecovery:
		return recovered
	case stepRepeat, stepOrigin, stepAcknowledge:
		return known
	}
	return news + slices.Index([]api.Severity{api.Info, api.Warning, api.Critical}, severity)
}

// lookUp adds to the copy of an entry what its notification says. It reports false if there is none yet.
func (r *receiver) lookUp(e *entry, l *list) bool {
	e.keepsState = !isChat(r.target.format)
	e.hasPages = r.target.format == formatPagerDuty
	voice := r.opts.voice()
	e.mark = voice.Mark
	n := r.notificationOf(e, l)
	if n == nil {
		return false
	}
	e.take(n)
	if isChat(r.target.format) && e.Sent.IsZero() {
		e.companions = n.Companions
	}
	// The alert of an incident outlasts it. A receiver must not be woken for harm from before its time.
	lastSeen := cmp.Or(e.Incident.Until, e.Ended, n.CalmSince)
	spoken, _ := voice.since(e)
	isOfEarlierTime := !lastSeen.IsZero() && (lastSeen.Before(r.added) || lastSeen.Before(e.sparedUntil) || lastSeen.Before(spoken))
	isUnwanted := !e.open() && (isOfEarlierTime || !r.selects(e))
	e.muted = n.IsSilenced || isUnwanted || r.choices.Load().isRemoved || (e.hasPages && e.canWait())
	e.isCovered = n.IsCovered && r.target.format != formatAlertmanager && !e.open() && !e.muted
	e.muted = e.muted || e.isCovered
	return true
}

// take copies from a notification what messages need. An entry keeps its facts if that has none.
func (e *entry) take(n *alerting.Notification) {
	e.concerned, e.awaitsID, e.sparedBy = n.Groups, n.AwaitsID, n.SparedBy
	in := n.Incident
	if in.Kind == "" && in.ID == "" {
		return
	}
	if (in.Kind == api.IncidentAlert || in.Kind == api.IncidentOther) && !n.IsRetold { // the alert has its own times
		in.Since, in.Until = time.Time{}, time.Time{}
	}
	e.Incident = api.Incident{
		ID: in.ID, Kind: in.Kind, Since: in.Since, Until: in.Until, Requests: in.Requests, ConsumerCount: in.ConsumerCount, Returns: in.Returns,
		Groups: in.Groups, Backends: in.Backends, Nodes: in.Nodes, Acknowledged: in.Acknowledged, UsualSince: in.UsualSince, Ending: in.Ending,
		Estimated: in.Estimated, ReportedUsers: in.ReportedUsers, Relapsed: in.Relapsed, CriticalBecause: in.CriticalBecause,
		Counts: in.Counts, AtLeast: in.AtLeast, Marked: in.Marked, Card: api.IncidentCard{Paused: in.Card.Paused},
	}
	e.allClear = n.AllClear
	if n.IsRetold || alerting.IncidentOf(e.Alert) != "" {
		e.brief, e.start = in.Brief, in.Card.Start
	}
	if n.IsRetold {
		e.isRetold = true
		return
	}
	if in.Kind == api.IncidentAlert {
		e.Incident.Cause = in.Cause
	}
	e.outage, e.located = alerting.OutageOf(&in), nil
	e.lasting, e.isFirstRelapse = api.Brief{}, false
	e.endpointCount = in.EndpointCount
	e.returnedGroups = n.Returns
	for _, p := range in.Episodes {
		if p.Until.IsZero() {
			e.lasting = p.Brief
		}
		if p.Until.IsZero() && p.Severity == api.Critical && !p.Relapsed.IsZero() && !p.Relapsed.Before(e.Incident.Relapsed) {
			e.Incident.Relapsed, e.isFirstRelapse = p.Relapsed, p.Returns == 1
		}
		if p.Until.IsZero() && alerting.IncidentOf(e.Alert) != "" && e.hearsOriginsOf(p) {
			e.located = append(e.located, p)
		}
	}
	e.takeNews(in)
	// A rule's own summary is that of its last evaluation, with older figures and perhaps the wrong tense.
	isStale := e.over() || e.Closed || e.hasPages || e.muted || n.IsShared
	e.hasOwnSummary = n.HasOwnSummary && !isStale
	if n.IsShared && n.Readers == alerting.People && len(in.Groups) > 1 { // Each alert has only one of its groups.
		e.Labels = maps.Clone(e.Labels)
		delete(e.Labels, binnacle.LabelGroup)
	}
}

// annotate sets an annotation in a copy of the map, which alerts share.
func (e *entry) annotate(name, value string) {
	all := map[string]string{}
	maps.Copy(all, e.Annotations)
	all[name] = value
	e.Annotations = all
}
