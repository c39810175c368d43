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

// An incident follows the causes that belong together. Its record sums up its episodes, unless it is
// one of burns or of silent gateways, which have none.
type incident struct {
	record
	episodes []*episode
	// keys has the keys of all its causes so far, and the rollouts that brought them.
	keys map[string]bool
	// lockedOut has the digests of the consumers whose silence was among its causes.
	lockedOut []string
	// isRestored is set until a timely report shows an incident that the history had as open.
	isRestored bool

	opened, closed time.Time
}

func newIncident(r record) *incident { return &incident{record: r, keys: map[string]bool{}} }

// findings returns the findings of the causes that last.
func (in *incident) findings() (all cluster) {
	for _, e := range in.episodes {
		all = append(all, e.findings...)
	}
	return all
}

func (c cluster) has(f *finding) bool {
	return slices.ContainsFunc(c, func(old finding) bool { return old.id == f.id })
}

// follow gives the findings of one tick to their incidents, starts new ones and ends the others.
// It reports whether an incident has started, become critical or gained an episode or an origin.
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
		e := in.episodeOf(&f, now)
		if !in.closed.IsZero() && !e.Announced.Equal(now) && f.until.After(in.Until) && !f.isLatePartOf(e) {
			in.Returns++
		}
		e.add(f)
		in.isRestored = in.isRestored && f.isRestored
		in.closed = time.Time{}
		for _, key := range f.keys() {
			in.keys[key] = true
		}
		if f.change.prompt {
			in.keys[rolloutPrefix+f.change.rollout] = true
		}
		if c := f.Place.Consumer; c != "" && f.Rate > 0 && !slices.Contains(in.lockedOut, c) {
			in.lockedOut = append(in.lockedOut, c)
		}
	}
	for _, in := range w.incidents {
		if len(in.episodes) > 0 {
			old := in.record
			w.update(ctx, now, in)
			news = news || in.Severity != old.Severity || len(in.Parts) != len(old.Parts) || in.newOrigins(&old) != nil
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
			return slices.ContainsFunc(in.episodes, func(e *episode) bool { return e.findings.has(f) })
		},
		func(in *incident) bool { return slices.ContainsFunc(in.episodes, f.isLatePartOf) },
		func(in *incident) bool { return f.change.prompt && in.keys[rolloutPrefix+f.change.rollout] },
		func(in *incident) bool { return sharesKey(in) && len(in.findings()) > 0 },
		func(in *incident) bool { return in.findings().includes(f) },
		func(in *incident) bool { return w.explainsBurn(f, in) },
		func(in *incident) bool { // another consumer's invalid key is another cause
			return sharesKey(in) && slices.ContainsFunc(in.episodes, func(e *episode) bool { return slices.ContainsFunc(e.worst.Causes, f.mayRepeat) }) &&
				(in.lockedOut == nil || slices.ContainsFunc(in.lockedOut, func(c string) bool { return f.consumers[c] > 0 }))
		},
	} {
		if i := slices.IndexFunc(w.incidents, fits); i >= 0 {
			return w.incidents[i]
		}
	}
	return nil
}

// mayRepeat reports whether a finding can reopen the incident of a cause with its key. Rejected
// credentials at another endpoint do not.
func (f *finding) mayRepeat(c cause) bool {
	elsewhere := f.Symptom.ofCredentials() && f.Place.isEndpoint() && c.Place.isEndpoint() && f.Place.Route != c.Place.Route && f.Place.Consumer == ""
	return !elsewhere
}

// start adds an incident, unless there are too many. Its key follows from its cause, so the managers
// of a group agree on it.
func (w *Watcher) start(f *finding) *incident {
	open := 0
	for _, in := range w.incidents {
		if in.closed.IsZero() {
			open++
		}
	}
	if open >= maxOpen || len(w.incidents) >= keptPerOpen*maxOpen || f.over {
		return nil
	}
	in := newIncident(record{Group: f.Place.Group, Incident: api.Incident{Key: w.freeKey(keyPrefix + f.name())}})
	w.incidents = append(w.incidents, in)
	return in
}

func (w *Watcher) hasKey(key string) bool {
	return slices.ContainsFunc(w.incidents, func(in *incident) bool { return in.Key == key })
}

// freeKey returns a key, with a number if an incident has it already.
func (w *Watcher) freeKey(wanted string) string {
	key := wanted
	for n := 2; w.hasKey(key); n++ {
		key = wanted + "/" + strconv.Itoa(n)
	}
	return key
}

// update brings the episodes of an incident up to date, and sums them up.
func (w *Watcher) update(ctx context.Context, now time.Time, in *incident) {
	stored := w.history.latest(in.Key)
	for i := 0; i < len(in.episodes); i++ {
		e := in.episodes[i]
		if len(e.findings) > 0 {
			if next := w.advance(ctx, now, in, e); next != nil {
				in.episodes = append(in.episodes, next)
			}
		}
		w.takeFigures(ctx, e)
		if stored != nil && e.lasts() && stored.UsualSince.After(e.found()) {
			w.accept(endingDeclared, e.findings...)
		}
	}
	in.agreeOnOrigins(stored)
	in.sumUp()
	if in.closed.IsZero() && !in.Until.IsZero() {
		in.closed = now
	}
}

// found returns when an episode was known at the latest. A restart does not change that.
func (e *episode) found() time.Time { return latest(e.Since, e.Announced) }

// sumUp makes the record of an incident from its episodes.
func (in *incident) sumUp() {
	var all harm
	var present, worst []record
	for _, e := range in.episodes {
		all = all.and(e.harm, 1)
		present = append(present, e.record)
		worst = append(worst, e.atWorst())
	}
	r := present[0]
	if len(present) > 1 {
		r = combine(present)
		r.Parts = worst
	}
	r.Key = in.Key
	r.Group = in.Group
	r.Objectives = in.Objectives
	r.Returns = in.Returns
	count := r.ConsumerCount
	r.setHarm(all)
	r.ConsumerCount = max(r.ConsumerCount, count)
	in.record = r
}

func (w *Watcher) names() names {
	var unnamed string
	if w.o.UnnamedService != nil {
		unnamed = w.o.UnnamedService()
	}
	return names{
		unnamed: unnamed,
		node: func(id binnacle.NodeID) string {
			n, _ := w.o.Node(id)
			return cmp.Or(n.Name, string(id))
		},
		service: w.o.ServiceAt, severalGroups: w.groups > 1,
	}
}
