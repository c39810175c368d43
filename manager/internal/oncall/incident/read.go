package incident

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// Current returns the incidents of the traffic that last, and those that ended in the last minutes.
// The slices of the incidents that a Watcher returns are shared and must not be changed.
func (w *Watcher) Current() (list []api.Incident) {
	for _, r := range w.live() {
		list = append(list, w.show(r))
	}
	return list
}

// List returns the incidents that overlap a range of time, the latest first. A zero time leaves
// that end of the range open.
func (w *Watcher) List(_ context.Context, since, until time.Time) (list []api.Incident, err error) {
	for r := range w.records(since, until) {
		list = append(list, w.show(*r))
	}
	slices.SortStableFunc(list, func(a, b api.Incident) int { return b.Since.Compare(a.Since) })
	return list, nil
}

// records yields those of List in no order. They must not be changed.
func (w *Watcher) records(since, until time.Time) iter.Seq[*history.Record] {
	overlaps := func(r *history.Record) bool {
		return (r.Until.IsZero() || !r.Until.Before(since)) && (until.IsZero() || !r.Since.After(until))
	}
	return func(yield func(*history.Record) bool) {
		listed := map[string]bool{}
		all := w.history.All() // first, so that none is stored between the two reads and listed twice
		for _, r := range w.live() {
			listed[r.ID] = true
			if (r.ID != "" || r.Until.IsZero()) && overlaps(&r) && !yield(&r) {
				return
			}
		}
		for _, s := range all {
			if !listed[s.ID] && overlaps(&s.Record) && !yield(&s.Record) {
				return
			}
		}
	}
}

// Get returns the incident with an id.
func (w *Watcher) Get(id string) (api.Incident, bool) { return w.freshest(w.history.Get(id)) }

// Latest returns the latest incident with a key, among those that have an id.
func (w *Watcher) Latest(key string) (api.Incident, bool) { return w.freshest(w.history.Latest(key)) }

// freshest returns a stored incident as this manager knows it at present. s may be nil.
func (w *Watcher) freshest(s *history.Stored) (api.Incident, bool) {
	if s == nil {
		return api.Incident{}, false
	}
	return w.show(w.recordOf(s)), true
}

func (w *Watcher) recordOf(s *history.Stored) history.Record {
	for _, r := range w.live() {
		if r.ID == s.ID {
			return r
		}
	}
	return s.Record
}

// Select returns a count of the incident with an id, and what selects its requests; see history.Record.Select.
func (w *Watcher) Select(id string, kind api.HarmKind, episode int) (harmfilter.Selected, bool) {
	s := w.history.Get(id)
	if s == nil {
		return harmfilter.Selected{}, false
	}
	r := w.recordOf(s)
	return r.Select(kind, episode, func(digest string) string { return w.nameOf(&r, digest) }), true
}

// live returns the incidents that have an alert. Each has the id of its stored record, and what only that knows.
func (w *Watcher) live() []history.Record { return w.liveOf(w.state.Load()) }

func (w *Watcher) liveOf(s *episodes.State) (records []history.Record) {
	for _, in := range s.Incidents {
		if !in.IsPast {
			records = append(records, w.history.Complete(in.Record))
		}
	}
	return records
}

// show returns the incident of a record, with the names of those consumers that are known.
func (w *Watcher) show(r history.Record) api.Incident {
	r.Incident = r.Show()
	estimated := false
	for _, c := range r.Causes {
		estimated = estimated || c.Rate > 0 || c.Symptom.OfCredentials() // see findLockedOut
	}
	for _, v := range r.WorstHit {
		if name := w.nameOf(&r, v.Digest); name != "" {
			r.Consumers = append(r.Consumers, api.IncidentConsumer{Name: name, Requests: v.Requests, Estimated: estimated})
		}
	}
	if r.Flooder != "" {
		r.CausedBy = w.nameOf(&r, r.Flooder)
	}
	return r.Incident
}

// nameOf returns the name of a record's consumer, or "" if that is not known or erased.
func (w *Watcher) nameOf(r *history.Record, digest string) string {
	name := w.detector.NameOf(r.Groups, digest)
	if name == "" && w.o.Consumers != nil {
		name = w.counted.nameOf(digest, &w.o)
	}
	if name != "" && w.o.Erased != nil && w.o.Erased(name, r.Since) {
		return ""
	}
	return name
}

// countedNames finds the consumers that have not called lately. It reads their names at most once a minute.
type countedNames struct {
	mu       sync.Mutex
	byDigest map[string]string
	read     time.Time
}

func (c *countedNames) nameOf(digest string, o *Options) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) > time.Minute {
		c.byDigest = map[string]string{}
		c.read = time.Now()
		for _, name := range o.Consumers() {
			c.byDigest[harm.DigestOf(o.Secret, name)] = name
		}
	}
	return c.byDigest[digest]
}

// Append adds an entry to the timeline of an incident; see history.History.Append.
func (w *Watcher) Append(ctx context.Context, id string, e api.TimelineEntry) error {
	return w.history.Append(ctx, id, e)
}

func (w *Watcher) names() wording.Names {
	names := w.o.Names()
	names.SeveralGroups = w.groups > 1
	return names
}

func (w *Watcher) services() services.Directory { return w.o.Names().Services }
