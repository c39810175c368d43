package silences

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

const (
	// reviewEvery is how often silences are added to the timelines of incidents.
	reviewEvery = 2 * time.Second
	// maxNoted is more than the incidents that can be open.
	maxNoted = 300
)

// History has the incidents and their timelines; see package incident.
type History interface {
	Current() []api.Incident
	Get(id string) (api.Incident, bool)
	Latest(key string) (api.Incident, bool)
	List(ctx context.Context, since, until time.Time) ([]api.Incident, error)
	Append(ctx context.Context, id string, e api.TimelineEntry) error
}

// Follow replaces the subjects of the incidents that last, by their ids. It keeps the map.
func (s *Store) Follow(open map[string]*Subject) { s.open.Store(&open) }

// subjectOf returns that of any incident.
func (s *Store) subjectOf(in *api.Incident) *Subject {
	if sub := (*s.open.Load())[in.ID]; sub != nil {
		return sub
	}
	return SubjectOf(api.Alert{}, in, "")
}

// Groups returns those that an incident or its alert names. None means the whole cluster.
func (s *Store) Groups(id string) []binnacle.Group {
	in, _ := s.o.History.Get(id)
	if g := s.subjectOf(&in).alert.Labels[binnacle.LabelGroup]; len(in.Groups) == 0 && g != "" {
		return []binnacle.Group{binnacle.Group(g)}
	}
	return in.Groups
}

// reviewLocked has the leader add each silence to the timelines of the incidents that it matches, once.
func (s *Store) reviewLocked(ctx context.Context) {
	open := *s.open.Load()
	if len(open) == 0 || !s.o.State.Leads() {
		return
	}
	now, set := time.Now(), s.Set()
	for _, sub := range open {
		in := sub.incident
		for _, id := range set.Matching(sub, now) {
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
