package silences

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
)

// The stored format has two places for silences, and Store.mapOf chooses one. A manager of 0.10.0 ends a silence by
// writing it to that place, and would leave a copy in the other one in force.
const (
	plainPrefix    = "silences/"
	extendedPrefix = "extended-silences/"
)

// A silence has its matchers and its repetition compiled.
type silence struct {
	api.Silence
	// Noted has the ids of the incidents whose timelines list it, the latest first.
	Noted []string `json:"noted,omitempty"`
	// KnowsNames is false if a version that knew no services, environments, endpoints and kinds has stored it.
	KnowsNames bool `json:"knows_names,omitempty"`
	// Routes has the endpoints that a concrete path was read as, by the value of its matcher.
	Routes map[string][]string `json:"routes,omitempty"`
	// Saved is nil if a version up to 0.8 has stored it.
	Saved *saved `json:"saved,omitempty"`
	// Former has the terms that edits have replaced, the oldest first.
	Former []silence `json:"former,omitempty"`

	matchers []*matcher
	// schedule is nil unless it repeats.
	schedule *Schedule
}

func (s *silence) UnmarshalJSON(b []byte) error {
	type fields silence
	if err := json.Unmarshal(b, (*fields)(s)); err != nil {
		return err
	}
	return s.compile()
}

func (s *silence) compile() (err error) {
	if s.Repeat != nil {
		if s.schedule, err = NewSchedule(*s.Repeat); err != nil {
			return err
		}
		s.Repeat = new(s.schedule.Repeat())
	}
	return s.compileMatchers()
}

// window returns the time in which a silence holds at t, or else the next one. It reports false if there is none.
func (s *silence) window(t time.Time) (api.SilenceWindow, bool) {
	w := api.SilenceWindow{From: s.StartsAt, Until: s.EndsAt}
	if s.schedule != nil {
		next := s.schedule.next(timerange.Later(t, s.StartsAt))
		if next.From.After(w.From) {
			w.From = next.From
		}
		if next.Until.Before(w.Until) {
			w.Until = next.Until
		}
	}
	return w, t.Before(w.Until) && w.From.Before(w.Until)
}

func (s *silence) holds(t time.Time) bool {
	w, isLeft := s.window(t)
	return isLeft && !t.Before(w.From)
}

// at returns the silence with its state at some time.
func (s *silence) at(t time.Time) api.Silence {
	shown := s.Silence
	shown.Planned = s.isPlan()
	shown.Version = etag.Of(s.Matchers, s.StartsAt, s.EndsAt, s.Repeat, s.Reason)
	if s.asSaved().IsDeclared {
		shown.Version = etag.Of(shown.Version, "declared")
	}
	w, isLeft := s.window(t)
	switch {
	case !isLeft:
		shown.State = api.SilenceExpired
	case t.Before(w.From):
		shown.State = api.SilencePending
	default:
		shown.State = api.SilenceActive
	}
	if isLeft && s.schedule != nil {
		shown.Window = &w
	}
	return shown
}

func (s *Store) stored(id string) (silence, bool) {
	if one, isPlain := s.plain.All()[id]; isPlain {
		return one, true
	}
	one, isExtended := s.extended.All()[id]
	return one, isExtended
}

// mapOf returns where a silence is stored.
func (s *Store) mapOf(one *silence) *mirror.Map[silence] {
	fitsMissingLabel := slices.ContainsFunc(one.matchers, func(m *matcher) bool { return m.aspect != "" && m.Matches("") })
	if one.Repeat != nil || (one.KnowsNames && fitsMissingLabel) {
		return s.extended
	}
	return s.plain
}

func (s *Store) write(ctx context.Context, one *silence) error {
	return s.mapOf(one).Write(ctx, map[string]*silence{one.ID: one})
}

// forget deletes some silences.
func (s *Store) forget(ctx context.Context, ids []string) error {
	if err := s.keepPlans(ctx, ids); err != nil {
		return err
	}
	isListed := func(id string, _ silence) bool { return slices.Contains(ids, id) }
	if err := s.plain.DeleteFunc(ctx, isListed); err != nil {
		return err
	}
	return s.extended.DeleteFunc(ctx, isListed)
}
