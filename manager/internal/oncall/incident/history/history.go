package history

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	// eventPrefix begins the kinds of the events that tell of incidents.
	eventPrefix = "incident."
	// lineAfter is how long such a line must last. By then an incident has replaced the line of a
	// failing backend.
	lineAfter = alerting.TroubleAfter
	// maxLines bounds the lines and alerts that are open in the history at one time.
	maxLines = 100
	// startGrace is how long a manager that starts has to find a line or an alert again.
	startGrace = 2 * time.Minute
	// renewEvery is how often a lasting incident is recorded again, with its counts.
	renewEvery = 6 * time.Hour
	// New counts are stored so that a restart keeps them: at most every countEvery, and countsPerAge times in the age
	// of their incident.
	countEvery, countsPerAge = 15 * time.Second, 20
	// maxText bounds a text from outside in a record.
	maxText = 1000
)

// A History decides what the archive gets, and tells the event log of it.
type History struct {
	archive
	events   Events
	migrated bool
	// The budgets keep a storm of incidents from pushing all other events out of the log. Lines
	// and alerts cannot use up that of the traffic.
	trafficBudget, lineBudget *rate.Limiter

	// Only update and pause use these.
	unwritten unwritten
	linesSeen map[string]time.Time
}

// Events is the event log; see package events.
type Events interface {
	Append(context.Context, api.Event) (api.Event, error)
	List(context.Context, events.Filter) ([]api.Event, error)
}

// New returns a history that is empty until it has been migrated.
func New(store *state.Store, events Events, log *slog.Logger) *History {
	return &History{
		archive:       archive{store: store, follower: store.Follow(recordsPrefix), log: log},
		events:        events,
		linesSeen:     map[string]time.Time{},
		trafficBudget: rate.NewLimiter(rate.Every(time.Minute), KeptPerOpen*MaxOpen), lineBudget: rate.NewLimiter(rate.Every(2*time.Minute), maxLines),
	}
}

// Follow keeps the copy in memory up to date until ctx ends.
func (h *History) Follow(ctx context.Context) { h.follower.Run(ctx, h.apply) }

// IsMigrated reports whether the control state has all records, so that they may be written.
func (h *History) IsMigrated() bool { return h.migrated }

// Pause takes the place of update in a manager that must not write.
func (h *History) Pause() { clear(h.linesSeen) }

// Update stores what has changed in the incidents of the traffic, in the other lines of the summary and in the
// alerts that fire. The manager began to run at started. It returns how many changes exceed the budgets.
func (h *History) Update(ctx context.Context, traffic []Record, lines []api.Trouble, alerts []api.Alert, now, started time.Time) (skipped int, err error) {
	open := h.Open()
	for _, t := range lines {
		if _, ok := open[t.Key]; ok { // an earlier leader has waited for it
			h.linesSeen[t.Key] = now.Add(-lineAfter)
		}
	}
	current := slices.Concat(traffic, lineRecords(lines, alerts, h.linesSeen, now))
	current = append(h.unwritten.forgotten(current), current...)
	entries := slices.Concat(h.unwritten.missed(h, current), plan(open, current, now, started), h.corrections(current))
	skipped, err = h.write(ctx, now, entries)
	h.unwritten.note(current, err)
	return skipped, err
}

// Complete returns a record with the id of the stored one that it continues, and with what only that has. If both have
// ended, and another manager has seen more episodes, it returns the stored one.
func (h *History) Complete(r Record) Record {
	r.ID = ""
	s := h.Latest(r.Key)
	switch {
	case s == nil || !r.Continues(&s.Record):
	case !r.Until.IsZero() && !s.Until.IsZero() && len(r.Parts) < len(s.Parts):
		return s.Record
	default:
		r.succeed(&s.Record)
	}
	return r
}

// An entry is a record to store, with the kind of its event. New counts have none.
type entry struct {
	kind string
	Record
}

// isUrgent reports whether an entry may use the room that a full disk has left for revocations. Those are the starts
// and the ends of the traffic's incidents, which the budgets bound.
func (e entry) isUrgent() bool {
	return e.OfTraffic() && (e.kind == events.IncidentStarted || !e.Until.IsZero())
}

// plan returns the entries that bring the archive up to date. current has the incidents that last and
// those that have just ended, the oldest first. An open record that it lacks ends now, but one from
// before the manager started has startGrace to come back.
func plan(open map[string]Stored, current []Record, now, started time.Time) (entries []entry) {
	open = maps.Clone(open)
	present := map[string]bool{}
	for _, r := range current {
		old, isOpen := open[r.Key]
		isUrgent := r.AllClear.After(old.AllClear) || r.Relapsed.After(old.Relapsed) || r.hasOtherOrigins(&old.Record) ||
			r.Since.Before(old.Since) || r.Marked != old.Marked
		isDue := isUrgent || now.Sub(old.Written) >= max(countEvery, now.Sub(r.Since)/countsPerAge)
		switch {
		case !r.Until.IsZero():
			if isOpen && old.Since.Before(r.Until) {
				entries = append(entries, entry{events.IncidentEnded, r})
				delete(open, r.Key)
			}
			continue
		case !isOpen && (r.Returns > 0 || (len(r.Parts) > 0 && !r.Parts[0].Until.IsZero())):
			entries = append(entries, entry{events.IncidentUpdated, r})
		case !isOpen:
			entries = append(entries, entry{events.IncidentStarted, r})
		case r.Replaces(&old.Record), r.hasOtherOrigins(&old.Record) && r.NewOrigins(&old.Record) != nil:
			entries = append(entries, entry{events.IncidentUpdated, r})
		case now.Sub(old.Written) >= renewEvery:
			if !r.OfTraffic() { // A line keeps the words of its worst moment.
				r = old.Record
			}
			entries = append(entries, entry{events.IncidentUpdated, r})
		case r.OfTraffic() && isDue && r.differsFrom(old.Record):
			entries = append(entries, entry{Record: r})
		}
		present[r.Key] = true
	}
	for _, key := range slices.Sorted(maps.Keys(open)) {
		if old := open[key]; !present[key] && (old.Written.After(started) || now.Sub(started) > startGrace) {
			old.End(now)
			entries = append(entries, entry{events.IncidentEnded, old.Record})
		}
	}
	return entries
}

// corrections returns the entries for incidents that have ended, and whose figures late reports have changed, or that
// have had their all-clear since.
func (h *History) corrections(current []Record) (entries []entry) {
	for _, r := range current {
		s := h.Latest(r.Key)
		hasEnded := s != nil && !r.Until.IsZero() && !s.Until.IsZero() && r.Continues(&s.Record)
		if hasEnded && len(r.Parts) >= len(s.Parts) && r.differsFrom(s.Record) {
			entries = append(entries, entry{Record: r})
		}
	}
	return entries
}

// write stores the entries that the budgets allow. Ends, counts and a group's first incident need none.
// It returns how many it left out.
func (h *History) write(ctx context.Context, now time.Time, entries []entry) (skipped int, err error) {
	// On a full disk, the first write that is not urgent fails.
	urgent := slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return !e.isUrgent() })
	entries = append(urgent, slices.DeleteFunc(entries, entry.isUrgent)...)
	for _, e := range entries {
		budget := h.lineBudget
		if e.OfTraffic() {
			budget = h.trafficBudget
		}
		needsBudget := e.kind != events.IncidentEnded && e.kind != ""
		if needsBudget && !budget.AllowN(now, 1) && !h.isFirstOfGroup(&e) {
			skipped++
			continue
		}
		ctx := ctx
		if e.isUrgent() {
			ctx = state.Urgent(ctx)
		}
		if err := h.record(ctx, &e.Record, now); err != nil {
			return skipped, err
		}
		if e.kind == "" {
			continue
		}
		e.Parts = nil
		e.UsualParts = nil
		e.SilentGroups = nil
		e.Scopes = nil
		e.AtEndpoints = nil
		e.SetExposures(nil)
		e.Origins = nil
		e.FormerOrigins = nil // an event is small
		data, err := json.Marshal(e.Record)
		if err != nil {
			return skipped, fmt.Errorf("encode incident %s: %w", e.Key, err)
		}
		message := e.Sentence(wording.UTCClock)
		if e.kind == events.IncidentEnded && !e.hasParts() {
			message = "Ended: " + message
		}
		if _, err := h.events.Append(ctx, api.Event{Kind: e.kind, Group: e.Group, Actor: "manager", Message: message, Data: data}); err != nil {
			return skipped, err
		}
	}
	return skipped, nil
}

// record stores r and sets its id: that of the incident which it continues, or the next one.
func (h *History) record(ctx context.Context, r *Record, now time.Time) error {
	h.writing.Lock()
	defer h.writing.Unlock()
	var old *Record
	s := Stored{Written: now.UTC()}
	r.ID, r.Title = h.nextID(), r.MakeTitle()
	if last := h.Latest(r.Key); last != nil {
		if old = r.succeed(&last.Record); old != nil {
			s.version = last.version
		}
	}
	s.Record = *r
	timeline, err := h.Timeline(ctx, r.ID, observations(old, r, now)...)
	if err != nil {
		return err
	}
	return h.put(ctx, s, timelinesPrefix, timeline)
}

func sentence(text string) string { return Clip(strings.TrimSuffix(text, ".")) + "." }

// Clip bounds a text from outside.
func Clip(text string) string { return words.Clip(text, maxText) }
