package incident

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/internal/reason"
)

const (
	// keyPrefix begins the keys of incidents in the traffic.
	keyPrefix = "incident/"
	// maxOpen bounds the incidents that last at one time. The largest are kept.
	maxOpen = 50
	// rewordEvery is how often the sentence may change while the incident does not get worse.
	rewordEvery = time.Minute
	// keepEnded is how long an incident is kept after its end. That long it explains the failures
	// that the windows of other lines and alerts still hold.
	keepEnded = 6 * time.Minute
)

// An incident follows one cluster of findings over time.
type incident struct {
	record
	// keys and members identify its cluster at the next tick.
	keys    map[string]bool
	members map[subject]bool
	// endpoints and reasons hold all that were affected so far. They select the requests to count.
	endpoints   map[subject]bool
	reasons     map[reason.Reason]bool
	missingRate float64

	onset  time.Time // the tick that saw it first
	until  time.Time // its end, should the next tick find it over
	worded time.Time
	closed time.Time
}

func newIncident(r record) *incident {
	return &incident{record: r, keys: map[string]bool{}, members: map[subject]bool{}, endpoints: map[subject]bool{}, reasons: map[reason.Reason]bool{}}
}

// follow matches the clusters of one tick with the incidents, starts new ones and ends the others.
// It reports whether an incident has started or become critical.
func (w *Watcher) follow(ctx context.Context, now time.Time, alarms []alarm, clusters []cluster) (news bool) {
	w.incidents = slices.DeleteFunc(w.incidents, func(in *incident) bool { return !in.closed.IsZero() && now.Sub(in.closed) > keepEnded })
	var open []*incident
	for _, in := range w.incidents {
		if in.Until.IsZero() {
			open = append(open, in)
		}
	}
	matches, left := match(open, clusters)
	count := len(open)
	for i, c := range clusters {
		in := matches[i]
		if in == nil {
			if count++; count > maxOpen {
				continue
			}
			in = w.start(c)
		}
		before := in.Severity
		w.update(ctx, now, in, c)
		news = news || in.Severity != before
	}
	if len(left) == 0 {
		return news
	}

	// An alarm without findings waits for its cause, as all do after a restart.
	waiting := map[subject]api.IncidentKind{}
	for _, a := range alarms {
		waiting[a.subject] = a.kind
	}
	for _, c := range clusters {
		for _, f := range c {
			delete(waiting, f.subject)
		}
	}
	for _, in := range left {
		if !in.hasMember(func(s subject) bool { return waiting[s] == in.Kind }) {
			in.closed = now
			in.end(in.until)
		}
	}
	return news
}

// match pairs each cluster with the open incident that has its cause. Failing that, it takes one
// with its subjects, if their reason is the same or one of the two is unknown. left lists the
// incidents without a cluster.
func match(open []*incident, clusters []cluster) (matches []*incident, left []*incident) {
	matches, left = make([]*incident, len(clusters)), slices.Clone(open)
	for _, same := range []func(*incident, finding) bool{
		func(in *incident, f finding) bool {
			return slices.ContainsFunc(f.keys(), func(key string) bool { return in.keys[key] })
		},
		func(in *incident, f finding) bool {
			sameReason := in.Reason == string(f.reason) || in.Reason == "" || f.reason == ""
			return in.Kind == f.kind && in.members[f.subject] && sameReason && (f.subject.isEndpoint() || in.EndpointCount == 0 || len(in.keys) == 0)
		},
	} {
		for i, c := range clusters {
			if matches[i] != nil {
				continue
			}
			at := slices.IndexFunc(left, func(in *incident) bool {
				return slices.ContainsFunc(c, func(f finding) bool { return same(in, f) })
			})
			if at >= 0 {
				matches[i] = left[at]
				left = slices.Delete(left, at, at+1)
			}
		}
	}
	return matches, left
}

func (in *incident) hasMember(is func(subject) bool) bool {
	for s := range in.members {
		if is(s) {
			return true
		}
	}
	return false
}

// inIncident reports whether a subject is part of an incident that lasts.
func (w *Watcher) inIncident(s subject) bool {
	return slices.ContainsFunc(w.incidents, func(in *incident) bool { return in.Until.IsZero() && in.members[s] })
}

// start adds an incident. Its key follows from its cause, so the managers of a group agree on it.
func (w *Watcher) start(c cluster) *incident {
	base := keyPrefix + slices.Min(c[0].keys())
	key := base
	for n := 2; slices.ContainsFunc(w.incidents, func(in *incident) bool { return in.Until.IsZero() && in.Key == key }); n++ {
		key = base + "/" + strconv.Itoa(n)
	}
	first := slices.MinFunc(c.deciding(), func(a, b finding) int { return a.onset.Compare(b.onset) })
	in := newIncident(record{Incident: api.Incident{Key: key, Since: first.since().UTC()}})
	for _, old := range w.incidents {
		if old.Key == key { // the history tells the two apart by their times
			in.Since = latest(in.Since, old.Until)
		}
	}
	in.onset, in.Counted = first.onset, in.Since.Truncate(exportInterval)
	if groups := c.groups(); len(groups) == 1 {
		in.Group = groups[0]
	}
	w.incidents = append(w.incidents, in)
	return in
}

// update takes over the findings of one tick.
func (w *Watcher) update(ctx context.Context, now time.Time, in *incident, c cluster) {
	clear(in.keys)
	clear(in.members)
	for _, f := range c {
		for _, key := range f.keys() {
			in.keys[key] = true
		}
		in.members[f.subject], in.endpoints[f.endpoint], in.reasons[f.reason] = true, true, true
		in.reasons[f.callReason] = true
		in.until = latest(in.until, f.until)
	}
	if c[0].kind == api.IncidentNoTraffic {
		in.missingRate = c.stopped().rate
	}
	if in.Severity == api.Warning && now.Sub(in.Since) > acceptAfter {
		for _, f := range c {
			w.detector.accept(f.alarm)
		}
	}

	got, wording := describe(c, w.names())
	if in.Severity == api.Critical { // going back would resolve its alert and fire another
		got.Severity = api.Critical
	}
	size := size{Endpoints: got.EndpointCount, Share: c.failed().share()}
	worse := got.Severity != in.Severity || size.exceeds(in.Size) || got.Reason != in.Reason || len(got.Backends) > len(in.Backends)
	if c[0].reason == "" && in.Reason != "" || !worse && now.Sub(in.worded) < rewordEvery {
		return
	}
	got.Key, got.Since, got.Requests, got.Change, got.Rollout = in.Key, in.Since, in.Requests, in.Change, in.Rollout
	if in.worded.IsZero() && in.Change == nil {
		change := w.changeBefore(ctx, &got, in.onset)
		got.Change, got.Rollout, got.Since = change.phrases, change.rollout, latest(got.Since, change.at.UTC())
	}
	setLinks(&got, c[0].status)
	got.Summary = wording.phrases(&got)
	in.Incident, in.Wording, in.Size, in.worded = got, wording, size, now
	in.Trackers = w.detector.save(c)
}

func (w *Watcher) names() names {
	return names{
		node: func(id binnacle.NodeID) string {
			n, _ := w.o.Node(id)
			if n.Name == "" {
				return string(id)
			}
			return n.Name
		},
		severalGroups: w.groups > 1,
	}
}

// changeBefore looks up the change before an incident. Both lists fail only when ctx ends, which
// the time for reading metrics must not cause.
func (w *Watcher) changeBefore(ctx context.Context, in *api.Incident, seen time.Time) change {
	ctx = context.WithoutCancel(ctx)
	rollouts, _ := w.o.Rollouts(ctx)
	nodeEvents, _ := w.o.Events.List(ctx, events.Filter{Kind: nodeEventPrefix, Limit: 1000})
	return changeBefore(in, seen, rollouts, nodeEvents)
}

// affected counts the incident's requests in the rows of a group.
func (in *incident) affected(rows map[subject]api.TrafficRow) (n uint64) {
	for endpoint, row := range rows {
		switch {
		case in.Kind == api.IncidentSlow && in.endpoints[endpoint]:
			n += row.Requests
		case in.Kind == api.IncidentFailing && (endpoint.isEndpoint() && in.endpoints[endpoint] || !endpoint.isEndpoint() && in.reasons[reason.NoRoute]):
			for _, c := range row.Reasons {
				if in.reasons[reason.Reason(c.Reason.Reason)] {
					n += c.Count
				}
			}
		}
	}
	return n
}
