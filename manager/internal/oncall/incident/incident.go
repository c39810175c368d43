package incident

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

const (
	// keyPrefix begins the keys of incidents in the traffic.
	keyPrefix = "incident/"
	// maxOpen bounds the incidents that last at one time.
	maxOpen = 50
	// rewordEvery is how often the sentence may change while the incident does not get worse.
	rewordEvery = time.Minute
	// reopenWithin is how long after its end an incident is continued if its cause returns.
	reopenWithin = alerting.ReopenWithin
	// maxWorstHit bounds the consumers that an incident names.
	maxWorstHit = 5
)

// An incident follows the causes that belong together.
type incident struct {
	record
	// findings has the latest of each cause that lasts. Those that are over are summed in past.
	findings cluster
	past     harm
	// keys has those of all its causes so far.
	keys map[string]bool
	// lockedOut has the digests of the consumers whose silence was among its causes.
	lockedOut []string
	// worst is the record of its worst moment.
	worst record

	worded time.Time
	closed time.Time
}

func newIncident(r record) *incident { return &incident{record: r, worst: r, keys: map[string]bool{}} }

// follow gives the findings of one tick to their incidents, starts new ones and ends the others.
// It reports whether an incident has started or become critical.
func (w *Watcher) follow(ctx context.Context, now time.Time, findings []finding) (news bool) {
	w.incidents = slices.DeleteFunc(w.incidents, func(in *incident) bool { return !in.closed.IsZero() && now.Sub(in.closed) > reopenWithin })
	slices.SortStableFunc(findings, byWeight)
	for _, f := range findings {
		in := w.incidentOf(&f)
		if in == nil {
			if in = w.start(&f); in == nil {
				continue
			}
		}
		in.findings = append(slices.DeleteFunc(in.findings, func(old finding) bool { return old.id == f.id }), f)
		for _, key := range f.keys() {
			in.keys[key] = true
		}
		if c := f.Place.Consumer; c != "" && f.Rate > 0 && !slices.Contains(in.lockedOut, c) {
			in.lockedOut = append(in.lockedOut, c)
		}
	}
	for _, in := range w.incidents {
		if len(in.findings) > 0 {
			before := in.Severity
			w.update(ctx, now, in)
			news = news || in.Severity != before
		}
	}
	return news
}

// incidentOf returns the incident that has a finding's cause, or else one that it belongs to.
func (w *Watcher) incidentOf(f *finding) *incident {
	keys := f.keys()
	sharesKey := func(in *incident) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return in.keys[key] })
	}
	for _, fits := range []func(*incident) bool{
		func(in *incident) bool {
			return slices.ContainsFunc(in.findings, func(old finding) bool { return old.id == f.id })
		},
		func(in *incident) bool { return len(in.findings) > 0 && sharesKey(in) },
		func(in *incident) bool { return in.findings.includes(f) },
		func(in *incident) bool { return w.explainsBurn(f, in) },
		func(in *incident) bool { // another consumer's invalid key is another cause
			return sharesKey(in) && slices.ContainsFunc(in.worst.Causes, f.mayRepeat) && (in.lockedOut == nil || slices.ContainsFunc(in.lockedOut, func(c string) bool { return f.consumers[c] > 0 }))
		},
	} {
		if i := slices.IndexFunc(w.incidents, fits); i >= 0 {
			return w.incidents[i]
		}
	}
	return nil
}

// mayRepeat reports whether a finding can be the return of a cause with its key. Rejections do not repeat
// failures, nor the gateway's rejections at another endpoint.
func (f *finding) mayRepeat(c cause) bool {
	elsewhere := f.Symptom.ofCredentials() && f.Place.isEndpoint() && c.Place.isEndpoint() && f.Place.Route != c.Place.Route && f.Place.Consumer == ""
	return c.Symptom.Class.mayBeStrangers() == f.Symptom.Class.mayBeStrangers() && !elsewhere
}

// start adds an incident, unless there are too many. Its key follows from its cause, so the managers
// of a group agree on it.
func (w *Watcher) start(f *finding) *incident {
	open := 0
	for _, in := range w.incidents {
		if len(in.findings) > 0 {
			open++
		}
	}
	if open >= maxOpen || len(w.incidents) >= 4*maxOpen || f.over {
		return nil
	}
	key := keyPrefix + f.name()
	for n := 2; slices.ContainsFunc(w.incidents, func(in *incident) bool { return in.Key == key }); n++ {
		key = keyPrefix + f.name() + "/" + strconv.Itoa(n)
	}
	in := newIncident(record{Group: f.Place.Group, Incident: api.Incident{Key: key, Since: f.Onset.Add(-reportDelay).UTC()}})
	w.incidents = append(w.incidents, in)
	return in
}

// update takes over the findings of one tick.
func (w *Watcher) update(ctx context.Context, now time.Time, in *incident) {
	if !in.closed.IsZero() {
		// A second try of a rollout is named. A cause that keeps returning needs no change to explain it.
		if c := w.changeBefore(ctx, &in.Incident, now); in.Returns == 0 && c.at.After(in.closed) {
			in.Change, in.Rollout = c.phrases, c.rollout
		}
		in.closed, in.Until, in.worded = time.Time{}, time.Time{}, time.Time{}
		in.Returns++
	}
	slices.SortStableFunc(in.findings, byWeight)
	all := in.past.plus(in.findings)
	in.Requests, in.ConsumerCount, in.WorstHit = uint64(all.requests+0.5), max(in.ConsumerCount, len(all.consumers)), all.worstHit()

	var over cluster
	in.findings = slices.DeleteFunc(in.findings, func(f finding) bool {
		if f.over {
			over = append(over, f)
		}
		return f.over
	})
	in.past = in.past.plus(over)
	if len(in.findings) == 0 {
		// The sentence stays that of the worst moment.
		in.worst.takeCounts(&in.record)
		in.record, in.closed = in.worst, now
		in.end(slices.MaxFunc(over, func(a, b finding) int { return a.until.Compare(b.until) }).until)
		return
	}
	w.word(ctx, now, in)
}

// word writes an incident's sentence anew if that is due.
func (w *Watcher) word(ctx context.Context, now time.Time, in *incident) {
	got, wording, size := describe(in.findings, w.names(), w.agents.of(in.Key))
	switch {
	case w.habits.has(&in.record, &got, size, now):
		got.Severity = api.Info
	case in.Severity == api.Critical: // going back would resolve its alert and fire another
		got.Severity = api.Critical
	}
	moved := got.Reason != in.Reason || !slices.Equal(got.Backends, in.Backends) || !slices.Equal(got.Nodes, in.Nodes) || wording.Where != in.Wording.Where ||
		got.UserAgent != in.UserAgent
	if got.Severity == in.Severity && !size.exceeds(in.Size) && (now.Sub(in.worded) < rewordEvery && !moved || len(got.Endpoints) == 0 && len(in.Endpoints) > 0 && !in.worded.IsZero()) {
		return
	}
	got.Key, got.Since, got.Change, got.Rollout = in.Key, in.Since, in.Change, in.Rollout
	got.Requests, got.ConsumerCount, got.Returns, got.Objectives = in.Requests, in.ConsumerCount, in.Returns, in.Objectives
	if len(in.Summary) == 0 {
		change := w.changeBefore(ctx, &got, in.Since.Add(reportDelay))
		got.Change, got.Rollout, got.Since = change.phrases, change.rollout, latest(got.Since, change.at.UTC())
	}
	in.harmed = setLinks(&got, in.findings.lead())
	if !in.findings.mayShareAgent() {
		in.harmed = api.RequestQuery{}
	}
	got.Summary = wording.phrases(&got)
	in.Incident, in.Wording, in.Size, in.worded, in.Causes = got, wording, size, now, in.findings.causes()
	// What is left after some causes have ended is no better explanation.
	if in.record.replaces(&in.worst) && (in.past.requests == 0 || size.Endpoints >= in.worst.Size.Endpoints || got.Severity != in.worst.Severity) {
		in.worst = in.record
	}
}

func (w *Watcher) names() names {
	return names{
		node: func(id binnacle.NodeID) string {
			n, _ := w.o.Node(id)
			return cmp.Or(n.Name, string(id))
		},
		severalGroups: w.groups > 1,
	}
}

// changeBefore looks up the change before an incident. Both lists fail only when ctx ends.
func (w *Watcher) changeBefore(ctx context.Context, in *api.Incident, seen time.Time) change {
	rollouts, _ := w.o.Rollouts(ctx)
	nodeEvents, _ := w.o.Events.List(ctx, events.Filter{Kind: nodeEventPrefix, Limit: 1000})
	return changeBefore(in, seen, rollouts, nodeEvents)
}
