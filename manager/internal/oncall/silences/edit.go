package silences

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// An edit changes a silence in place. If it changes what the silence covers, the former terms stay beside the new
// ones. So they still answer for their own time, and what the edit adds is no older than the edit.

// maxEdits bounds the former terms of one silence.
const maxEdits = 50

// terms returns all that a silence has had, the oldest first, as they were saved.
func (s *silence) terms() []silence { return append(slices.Clip(s.Former), *s) }

// inForce returns its terms, each cut to the time between the edits.
func (s *silence) inForce() []silence {
	all := s.terms()
	for i := range len(all) - 1 {
		edited := all[i+1].asSaved().Time
		all[i].EndsAt = timerange.Earlier(all[i].EndsAt, edited)
		all[i+1].StartsAt = timerange.Later(all[i+1].StartsAt, edited)
	}
	return all
}

// allInForce yields those of all stored silences.
func (s *Set) allInForce(yield func(silence) bool) {
	for one := range s.all {
		if one.Former == nil { // This is usual, and needs no copy.
			if !yield(one) {
				return
			}
			continue
		}
		for _, part := range one.inForce() {
			if !yield(part) {
				return
			}
		}
	}
}

func sameMatchers(a, b []api.Matcher) bool {
	return slices.EqualFunc(a, b, func(x, y api.Matcher) bool {
		return x.Name == y.Name && cmp.Or(x.Op, "=") == cmp.Or(y.Op, "=") && x.Value == y.Value
	})
}

// completed returns an edit with all that it leaves out.
func (s *silence) completed(r api.SilenceRequest, now time.Time) api.SilenceRequest {
	hasEnd := !r.EndsAt.IsZero() || r.Duration != ""
	if isWhole := r.Matchers != nil && r.Reason != "" && hasEnd; !isWhole {
		r.Repeat = cmp.Or(r.Repeat, s.Repeat)
	}
	if r.Matchers == nil {
		r.Matchers = s.Matchers
	}
	if !hasEnd {
		r.EndsAt = s.EndsAt
	}
	if r.StartsAt.IsZero() && s.StartsAt.After(now) {
		r.StartsAt = s.StartsAt
	}
	r.Reason = cmp.Or(r.Reason, s.Reason)
	return r
}

// Edit changes a silence that has not ended. Its result is as that of Create.
func (s *Store) Edit(ctx context.Context, id string, r api.SilenceRequest, editor string) (api.Silence, error) {
	now := time.Now().UTC()
	old, err := s.toEdit(id)
	if err != nil {
		return api.Silence{}, err
	}
	r = old.completed(r, now)
	keepsMatchers := sameMatchers(r.Matchers, old.Matchers)
	if !keepsMatchers {
		r.Matchers = s.confined(r.Matchers)
	}
	edited, preview, err := s.prepare(ctx, r, now)
	if err != nil {
		return api.Silence{}, err
	}
	edited.ID, edited.Author = id, old.Author
	edited.EditedBy, edited.EditedAt = editor, now
	if hasBegun := !old.StartsAt.After(now); hasBegun && !r.StartsAt.After(now) {
		edited.StartsAt = old.StartsAt
	}
	if err := edited.declare(r.Planned, &old); err != nil {
		return api.Silence{}, err
	}
	if keepsMatchers {
		edited.KnowsNames, edited.Routes = old.KnowsNames, old.Routes
	}
	edited.Former = old.Former
	keepsTimes := edited.StartsAt.Equal(old.StartsAt) && edited.EndsAt.Equal(old.EndsAt) && reflect.DeepEqual(edited.Repeat, old.Repeat)
	switch {
	case keepsMatchers && keepsTimes && (old.isPlan() || !r.Planned):
		edited.Saved = old.Saved
	case len(old.Former) >= maxEdits:
		return api.Silence{}, httpkit.Fail(http.StatusConflict, "silence %s has had %d edits, which is the limit: add another, and end this one", id, maxEdits)
	default:
		edited.Former = append(slices.Clip(old.Former), old.asFormer())
	}
	if err := s.replace(ctx, &edited); err != nil {
		return api.Silence{}, err
	}
	return s.shownAfterSave(ctx, &edited, &preview), nil
}

// declare says whether an edited silence is a plan. Its whole length counts for a declaration, so that edits cannot
// renew one for ever. That of the old terms lapses once they are too long.
func (s *silence) declare(isAsked bool, old *silence) error {
	err := s.checkDeclaration()
	if isAsked && err != nil {
		return err
	}
	s.Saved.IsDeclared = (isAsked || old.asSaved().IsDeclared) && err == nil
	s.Saved.IsLong = s.Saved.IsLong && !s.Saved.IsDeclared
	return nil
}

func (s *Store) toEdit(id string) (silence, error) {
	shown, err := s.Get(id)
	if err == nil && shown.State == api.SilenceExpired {
		err = httpkit.Fail(http.StatusConflict, "silence %s has ended: add a new one", id)
	}
	one, _ := s.stored(id)
	return one, err
}

// asFormer returns a silence with only what says which harm it covers.
func (s *silence) asFormer() silence {
	former := *s
	former.Silence = api.Silence{ID: s.ID, Matchers: s.Matchers, StartsAt: s.StartsAt, EndsAt: s.EndsAt, Repeat: s.Repeat}
	former.Noted, former.Former = nil, nil
	return former
}

// replace writes an edited silence. That may move it to the other place, in the same step.
func (s *Store) replace(ctx context.Context, edited *silence) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, err := s.toEdit(edited.ID) // It may have been ended since.
	if err != nil {
		return err
	}
	edited.Noted = old.Noted
	value, err := json.Marshal(edited)
	if err != nil {
		return err
	}
	place, other := plainPrefix, extendedPrefix
	if s.mapOf(edited) == s.extended {
		place, other = other, place
	}
	if err := s.o.State.Txn(ctx, nil, []state.Op{state.OpPut(place+edited.ID, value), state.OpDelete(other + edited.ID)}); err != nil {
		return err
	}
	if err := s.o.State.Sync(ctx); err != nil {
		return err
	}
	s.reviewLocked(ctx)
	return nil
}
