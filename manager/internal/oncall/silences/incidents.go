package silences

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/health"
)

const (
	// reviewEvery is how often alerts are paired with incidents.
	reviewEvery = 2 * time.Second
	// maxNoted is more than the incidents that can be open.
	maxNoted = 300
)

// History has the incidents and their timelines; see package incident.
type History interface {
	Current() []api.Incident
	Get(id string) (api.Incident, bool)
	Latest(key string) (api.Incident, bool)
	Harmed(key string) ([]api.IncidentEndpoint, []binnacle.BackendID)
	List(ctx context.Context, since, until time.Time) ([]api.Incident, error)
	Append(ctx context.Context, id string, e api.TimelineEntry) error
}

// pairs relates the firing alerts to the incidents that last.
type pairs struct {
	alerts map[string]api.Alert // by the id of the incident
	// lines has, by an alert's key, the line of the summary that people see in its place.
	lines map[string]api.Incident
}

// Incident returns the incident with an id, or that of the alert if id is empty. It counts as
// acknowledged also if the alert's line in the summary is.
func (s *Store) Incident(a api.Alert, id string) (api.Incident, bool) {
	key := alerting.Key(a)
	in, ok := s.o.History.Get(id)
	switch {
	case id != "":
	case alerting.IsTroubleRule(a.Name()): // it has no record beside that of its line
		in, ok = s.pairs.Load().lines[key]
	default:
		in, ok = s.present(key, alerting.IncidentOf(a) != "")
	}
	if in.Acknowledged = s.acknowledgement(in); in.Acknowledged == nil {
		in.Acknowledged = s.acknowledgement(s.pairs.Load().lines[key])
	}
	return in, ok
}

// present returns the incident of a firing alert, and not an earlier one with its key. One of the
// traffic may have ended, or have no id yet.
func (s *Store) present(key string, ofTraffic bool) (api.Incident, bool) {
	if ofTraffic {
		for _, in := range s.o.History.Current() {
			if in.Key == key {
				return in, true
			}
		}
	}
	if in, ok := s.o.History.Latest(key); ok && in.Until.IsZero() {
		return in, true
	}
	return api.Incident{}, false
}

// Mark sets Acknowledged and SilencedBy of an incident.
func (s *Store) Mark(in *api.Incident) {
	in.Acknowledged = s.acknowledgement(*in)
	if isOpen(*in) {
		in.SilencedBy = s.Matching(s.pairs.Load().alerts[in.ID], *in, time.Now())
	}
}

// Groups returns those that an incident or its alert names. None means the whole cluster.
func (s *Store) Groups(id string) []binnacle.Group {
	in, _ := s.o.History.Get(id)
	if g := s.pairs.Load().alerts[id].Labels[binnacle.LabelGroup]; len(in.Groups) == 0 && g != "" {
		return []binnacle.Group{binnacle.Group(g)}
	}
	return in.Groups
}

// reviewLocked pairs alerts and incidents anew. The leader also adds each silence to the timelines
// of the incidents that it matches, once.
func (s *Store) reviewLocked(ctx context.Context) {
	now := time.Now()
	open, _ := s.o.History.List(ctx, now, time.Time{}) // fails only when ctx ends
	open = slices.DeleteFunc(open, func(in api.Incident) bool { return in.ID == "" || !in.Until.IsZero() })
	p := &pairs{alerts: map[string]api.Alert{}, lines: map[string]api.Incident{}}
	for _, a := range slices.Backward(s.o.Firing()) { // the most severe one stays
		key := alerting.Key(a)
		for _, in := range open {
			if in.Key == key {
				p.alerts[in.ID] = a
			} else if health.StandsFor(&in, a) {
				p.alerts[in.ID], p.lines[key] = a, in
			}
		}
	}
	s.pairs.Store(p)
	if !s.o.State.Leads() {
		return
	}
	for _, in := range open {
		for _, id := range s.Matching(p.alerts[in.ID], in, now) {
			one, isStored := s.stored(id)
			if !isStored || slices.Contains(one.Noted, in.ID) {
				continue
			}
			one.Noted = append([]string{in.ID}, one.Noted[:min(len(one.Noted), maxNoted)]...)
			if s.write(ctx, &one) != nil {
				return // the control state reports its own faults, and the next review goes on from here
			}
			window, _ := one.window(now)
			s.note(ctx, in.ID, "silenced", one.Author, fmt.Sprintf("Silence %s holds until %s: %s", id, window.Until.Format("Jan 2 15:04 MST"), one.Reason))
		}
	}
}

// note adds to a timeline what has already taken effect.
func (s *Store) note(ctx context.Context, id, kind, actor, text string) {
	if err := s.o.History.Append(ctx, id, api.TimelineEntry{Kind: kind, Actor: actor, Text: text}); err != nil && !errors.Is(err, context.Canceled) {
		s.o.Log.Warn("could not add to the timeline of an incident", "incident", id, "kind", kind, "err", err)
	}
}
