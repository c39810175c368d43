package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// maxEntries bounds the manager's entries in a timeline, and again those of people.
const maxEntries = 100

// ErrTimelineFull is returned for a person's entry that has no room.
var ErrTimelineFull = fmt.Errorf("its timeline has %d entries by people, which is the limit", maxEntries)

// observations returns what the step from old to r adds to a timeline. old is nil for a new incident.
func observations(old, r *Record, now time.Time) (list []api.TimelineEntry) {
	add := func(at time.Time, kind, text string) {
		list = append(list, api.TimelineEntry{Time: at.UTC(), Kind: kind, Text: text})
	}
	what := r.observed()
	if old == nil {
		add(r.Since, "started", "The incident began.")
	}
	var known int
	if old != nil {
		known = len(old.AllParts())
	}
	for i, p := range r.Parts {
		if i >= max(known, 1) {
			add(p.Start(), "episode", fmt.Sprintf("Problem %d began with the severity %s. %s", i+1, p.Severity, p.observed()))
		}
		// The entries of the whole incident have its own end and return.
		if i >= known || p.Joined.IsZero() || !r.Until.IsZero() || !old.Until.IsZero() {
			continue
		}
		switch had := old.AllParts()[i].Until; {
		case had.IsZero() && !p.Until.IsZero():
			add(p.Until, "episode", strings.TrimSpace(fmt.Sprintf("Problem %d ended. %s", i+1, p.Ending)))
		case !had.IsZero() && p.Until.IsZero():
			add(cmp.Or(p.Returned, now), "episode", fmt.Sprintf("Problem %d returned.", i+1))
		}
	}
	switch {
	case !r.Until.IsZero() && old != nil && !old.Until.IsZero(): // a correction
	case !r.Until.IsZero():
		add(r.Until, "ended", strings.TrimSpace("The incident ended. "+r.Ending))
	case old == nil:
		add(timerange.Later(now, r.Since), "detected", "Detected with the severity "+string(r.Severity)+". "+what)
	case len(r.Parts) > known:
	case !old.Until.IsZero():
		add(now, "reopened", "The cause returned. "+what)
	case r.Severity != old.Severity:
		add(now, "escalated", "The severity rose to "+string(r.Severity)+". "+what)
	case r.Replaces(old) && (r.Wording != old.Wording || r.Cause != old.Cause):
		add(now, "updated", what)
	}
	if text := wording.Marked(&r.Incident); text != "" && (old == nil || r.Marked != old.Marked) {
		add(now, "updated", text)
	}
	for _, text := range r.NewOrigins(old) {
		add(now, "origin", text)
	}
	return list
}

// observed says what a record is about, without times.
func (r *Record) observed() string {
	if !r.hasParts() {
		return sentence(r.MakeTitle())
	}
	b := api.Brief{Service: r.Wording.Service, Headline: r.Wording.Headline(true)}
	return sentence(brief.Text(brief.Sentence(brief.With(b, api.BriefCause, brief.Words(r.Cause))), wording.UTCClock))
}

// extend adds entries to a timeline. Of the manager's own, it keeps the first and the latest.
func extend(timeline []api.TimelineEntry, entries ...api.TimelineEntry) ([]api.TimelineEntry, error) {
	for _, e := range entries {
		var alike []int
		for i, old := range timeline {
			if (old.Actor == "") == (e.Actor == "") {
				alike = append(alike, i)
			}
		}
		if len(alike) >= maxEntries {
			if e.Actor != "" {
				return nil, ErrTimelineFull
			}
			middle := alike[maxEntries/2]
			timeline = slices.Delete(timeline, middle, middle+1)
		}
		timeline = append(timeline, e)
	}
	return timeline, nil
}

// Timeline returns the stored timeline of an incident, extended by entries.
func (a *archive) Timeline(ctx context.Context, id string, entries ...api.TimelineEntry) ([]api.TimelineEntry, error) {
	timeline, _, err := state.GetJSON[[]api.TimelineEntry](ctx, a.store, keyOf(timelinesPrefix, id))
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return nil, err
	}
	return extend(timeline, entries...)
}

// Append adds an entry to the timeline of an incident. Its time defaults to now. Only the leader can do
// that. An unknown id is a state.ErrNotFound.
func (h *History) Append(ctx context.Context, id string, e api.TimelineEntry) error {
	h.writing.Lock()
	defer h.writing.Unlock()
	if s := h.Get(id); s == nil || !s.IsWritten() {
		return fmt.Errorf("incident %s: %w", id, state.ErrNotFound)
	}
	e.Time = cmp.Or(e.Time, time.Now()).UTC()
	timeline, err := h.Timeline(ctx, id, e)
	if err == nil {
		_, err = state.PutJSON(ctx, h.store, keyOf(timelinesPrefix, id), timeline)
	}
	return err
}
