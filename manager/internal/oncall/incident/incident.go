package incident

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	// rewordEvery is how often the sentence may change while the incident does not get worse.
	rewordEvery = time.Minute
	// reopenWithin is how long after its end an incident is continued if its cause returns.
	reopenWithin = alerting.ReopenWithin
)

// An incident follows the causes that belong together. Its record sums up its episodes, unless it is
// one of burns or of silent gateways, which have none.
type incident struct {
	history.Record
	episodes []*episode
	// keys has the keys of all its causes so far, and the rollouts that brought them.
	keys map[string]bool
	// lockedOut has the digests of the consumers whose silence was among its causes.
	lockedOut []string
	// isRestored is set until a timely report shows an incident that the history had as open.
	isRestored bool

	opened, closed time.Time
	// hasOwnLinks says that its UserLinks come from the searches of this process.
	hasOwnLinks bool
}

func newIncident(r history.Record) *incident { return &incident{Record: r, keys: map[string]bool{}} }

// findings returns the findings of the causes that last.
func (in *incident) findings() (all harm.Cluster) {
	for _, e := range in.episodes {
		all = append(all, e.findings...)
	}
	return all
}

// follow gives the findings of one tick to their incidents, starts new ones and ends the others.
// It reports whether an incident has started, become critical, gained an episode or an origin, or need no longer wait.
func (w *Watcher) follow(ctx context.Context, now time.Time, findings []harm.Finding) (news bool) {
	w.incidents = slices.DeleteFunc(w.incidents, func(in *incident) bool { return !in.closed.IsZero() && now.Sub(in.closed) > reopenWithin })
	w.firstFiguresBy = time.Now().Add(firstFiguresWithin)
	slices.SortStableFunc(findings, harm.ByWeight)
	for _, f := range findings {
		in := w.incidentOf(&f)
		if in == nil {
			if in = w.start(&f, now); in == nil {
				continue
			}
		}
		e := in.episodeOf(&f, now)
		if !in.closed.IsZero() && !e.Announced.Equal(now) && f.Until.After(in.Until) && !e.hasLatePart(&f) {
			in.Returns++
		}
		e.add(f)
		in.isRestored = in.isRestored && f.IsRestored
		in.closed = time.Time{}
		for _, key := range f.Keys() {
			in.keys[key] = true
		}
		if f.Change.Prompt {
			in.keys[rolloutPrefix+f.Change.Rollout] = true
		}
		if c := f.Place.Consumer; c != "" && f.Rate > 0 && !slices.Contains(in.lockedOut, c) {
			in.lockedOut = append(in.lockedOut, c)
		}
	}
	for _, in := range w.incidents {
		if len(in.episodes) > 0 {
			old := in.Record
			w.update(ctx, now, in)
			in.noteDoubts(now)
			isReleased := (old.IsImminent && !in.IsImminent) || (!old.CalmSince.IsZero() && in.CalmSince.IsZero())
			news = news || isReleased || in.Severity != old.Severity || len(in.Parts) != len(old.Parts) || in.NewOrigins(&old) != nil
		}
	}
	return news
}

// incidentOf returns the incident that has a finding's cause, or else one of its group that it belongs to.
func (w *Watcher) incidentOf(f *harm.Finding) *incident {
	hasCause := func(in *incident) bool {
		return slices.ContainsFunc(in.episodes, func(e *episode) bool { return e.findings.Has(f) })
	}
	if i := slices.IndexFunc(w.incidents, hasCause); i >= 0 {
		return w.incidents[i]
	}
	ofGroup := slices.DeleteFunc(slices.Clone(w.incidents), func(in *incident) bool { return !in.isOf(f.Place.Group) })
	keys := f.Keys()
	sharesKey := func(in *incident) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return in.keys[key] })
	}
	for _, fits := range []func(*incident) bool{
		func(in *incident) bool {
			return slices.ContainsFunc(in.episodes, func(e *episode) bool { return e.hasLatePart(f) })
		},
		func(in *incident) bool { return f.Change.Prompt && in.keys[rolloutPrefix+f.Change.Rollout] },
		func(in *incident) bool { return sharesKey(in) && len(in.findings()) > 0 },
		func(in *incident) bool { return in.findings().Includes(f) },
		func(in *incident) bool { return w.explainsBurn(f, in) },
		func(in *incident) bool { // another consumer's invalid key is another cause
			return sharesKey(in) && slices.ContainsFunc(in.episodes, func(e *episode) bool { return slices.ContainsFunc(e.worst.Causes, f.MayRepeat) }) &&
				(in.lockedOut == nil || slices.ContainsFunc(in.lockedOut, func(c string) bool { return f.Consumers[c] > 0 }))
		},
	} {
		if i := slices.IndexFunc(ofGroup, fits); i >= 0 {
			return ofGroup[i]
		}
	}
	return nil
}

// start adds an incident, unless its group has too many. Its key follows from its cause, so managers agree on it.
func (w *Watcher) start(f *harm.Finding, now time.Time) *incident {
	g := f.Place.Group
	if f.Over || !w.hasRoom(g) {
		return nil
	}
	in := newIncident(history.Record{Group: g, Incident: api.Incident{Key: w.keyFor(history.KeyPrefix+f.Name(), g, now)}})
	w.incidents = append(w.incidents, in)
	return in
}

// update brings the episodes of an incident up to date, and sums them up.
func (w *Watcher) update(ctx context.Context, now time.Time, in *incident) {
	stored := w.history.Latest(in.Key)
	if stored != nil && stored.Group != in.Group {
		stored = nil
	}
	for i := 0; i < len(in.episodes); i++ {
		e := in.episodes[i]
		if len(e.findings) > 0 {
			if next := w.advance(ctx, now, in, e); next != nil {
				in.episodes = append(in.episodes, next)
			}
		}
		if len(e.findings) == 0 {
			w.takeFigures(ctx, e)
		}
		if stored != nil && e.lasts() && stored.UsualSince.After(e.found()) {
			w.detector.Accept(harm.EndingDeclared, e.findings...)
		}
	}
	in.agreeOnOrigins(stored)
	users, links := in.ReportedUsers, in.UserLinks
	// A restart forgets the searches that found the stored users, so their links stay until it has found more.
	if found := w.users.of(in); found > users || (found == users && in.hasOwnLinks) {
		in.hasOwnLinks = true
		users = found
		links = wording.UserLinks(in.harmedRequests())
	}
	in.sumUp()
	in.ReportedUsers = users
	in.UserLinks = links
	if in.closed.IsZero() && !in.Until.IsZero() {
		in.closed = now
	}
}

// found returns when an episode was known at the latest. A restart does not change that.
func (e *episode) found() time.Time { return timerange.Later(e.Since, e.Announced) }

// sumUp makes the record of an incident from its episodes.
func (in *incident) sumUp() {
	var all harm.Sum
	var present, worst []history.Record
	for _, e := range in.episodes {
		all = all.And(e.harm, 1)
		present = append(present, e.Record)
		worst = append(worst, e.atWorst())
	}
	r := present[0]
	if len(present) > 1 {
		r = history.Combine(present)
		r.Parts = worst
	}
	r.Key = in.Key
	r.Group = in.Group
	r.Objectives = in.Objectives
	r.Returns = in.Returns
	r.AllClear = in.AllClear
	r.Relapsed = in.Relapsed
	r.CriticalBecause = ""
	if r.Until.IsZero() && in.CriticalBecause != "" {
		r.CriticalBecause = in.CriticalBecause
		r.Summary = append(slices.Clip(r.Summary), api.Phrase{Text: " " + r.WhyCritical()})
	}
	r.Estimated = slices.ContainsFunc(in.episodes, func(e *episode) bool { return e.Estimated || e.isEstimated() })
	count := r.ConsumerCount
	r.SetHarm(all)
	r.ConsumerCount = max(r.ConsumerCount, count)
	in.Record = r
}

// names is for the loop that detects, and groupNames for any other too.
func (w *Watcher) names() wording.Names {
	names := w.groupNames()
	names.SeveralGroups = w.groups > 1
	return names
}

func (w *Watcher) groupNames() wording.Names {
	return wording.Names{
		Services: w.services(),
		Node: func(id binnacle.NodeID) string {
			n, _ := w.o.Node(id)
			return cmp.Or(n.Name, string(id))
		},
		Service: w.o.ServiceAt,
	}
}

func (w *Watcher) services() services.Directory {
	if w.o.Services == nil {
		return nil
	}
	return w.o.Services()
}
