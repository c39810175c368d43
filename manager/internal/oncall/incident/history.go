package incident

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const (
	// eventPrefix begins the kinds of the events that tell of incidents.
	eventPrefix = "incident."
	// recordEvery is how often the history takes the other lines of the summary and the alerts.
	recordEvery = 5 * time.Second
	// lineAfter is how long such a line must last. By then an incident has replaced the line of a
	// failing backend.
	lineAfter = alerting.TroubleAfter
	// maxLines bounds the lines and alerts that are open in the history at one time.
	maxLines = 100
	// startGrace is how long a manager that starts has to find a line or an alert again.
	startGrace = 2 * time.Minute
	// renewEvery is how often a lasting incident is recorded again, with its counts.
	renewEvery = 6 * time.Hour
	// countEvery is how often counts that have grown by a twentieth are stored, so that a restart keeps them.
	countEvery = 15 * time.Second
	// maxText bounds a text from outside in a record.
	maxText = 1000
)

// A history decides what the archive gets, and tells the event log of it.
type history struct {
	archive
	events   Events
	migrated bool
	// The budgets keep a storm of incidents from pushing all other events out of the log. Lines
	// and alerts cannot use up that of the traffic.
	trafficBudget, lineBudget *rate.Limiter
}

// Events is the event log; see package events.
type Events interface {
	Append(context.Context, api.Event) (api.Event, error)
	List(context.Context, events.Filter) ([]api.Event, error)
}

func newHistory(o *Options) *history {
	return &history{
		archive:       archive{store: o.Store, follower: o.Store.Follow(recordsPrefix), log: o.Log},
		events:        o.Events,
		trafficBudget: rate.NewLimiter(rate.Every(time.Minute), keptPerOpen*maxOpen), lineBudget: rate.NewLimiter(rate.Every(2*time.Minute), maxLines),
	}
}

// An entry is a record to store, with the kind of its event. New counts have none.
type entry struct {
	kind string
	record
}

// plan returns the entries that bring the archive up to date. current has the incidents that last and
// those that have just ended, the oldest first. An open record that it lacks ends now, but one from
// before the manager started has startGrace to come back.
func plan(open map[string]stored, current []record, now, started time.Time) (entries []entry) {
	// A count is written again when it has grown by one such part, which spares the control state.
	const growthParts = 20

	open = maps.Clone(open)
	present := map[string]bool{}
	for _, r := range current {
		old, isOpen := open[r.Key]
		switch {
		case !r.Until.IsZero():
			if isOpen && old.Since.Before(r.Until) {
				old.take(r)
				old.Ending = r.Ending
				old.end(r.Until)
				entries = append(entries, entry{events.IncidentEnded, old.record})
				delete(open, r.Key)
			}
			continue
		case !isOpen && (r.Returns > 0 || (len(r.Parts) > 0 && !r.Parts[0].Until.IsZero())):
			entries = append(entries, entry{events.IncidentUpdated, r})
		case !isOpen:
			entries = append(entries, entry{events.IncidentStarted, r})
		case r.replaces(&old.record):
			r.takeStart(&old.record) // another manager may have seen it first
			entries = append(entries, entry{events.IncidentUpdated, r})
		case now.Sub(old.Written) >= renewEvery, r.hasOtherOrigins(&old.record) && r.newOrigins(&old.record) != nil:
			old.take(r)
			entries = append(entries, entry{events.IncidentUpdated, old.record})
		case now.Sub(old.Written) >= countEvery && r.Requests > old.Requests+old.Requests/growthParts, r.recounts(&old.record) && r.Since.Before(old.Since),
			r.hasOtherOrigins(&old.record):
			old.take(r)
			entries = append(entries, entry{record: old.record})
		}
		present[r.Key] = true
	}
	for _, key := range slices.Sorted(maps.Keys(open)) {
		if old := open[key]; !present[key] && (old.Written.After(started) || now.Sub(started) > startGrace) {
			old.end(now)
			entries = append(entries, entry{events.IncidentEnded, old.record})
		}
	}
	return entries
}

// take brings a stored record up to date. It keeps the sentence of the worst moment.
func (s *stored) take(r record) {
	r.takeStart(&s.record)
	if len(r.Parts) == 0 && r.hasOtherOrigins(&s.record) {
		s.FormerOrigins = r.FormerOrigins
		s.setOrigins(r.Origins)
	}
	s.takeCounts(&r)
	if r.replaces(&s.record) || (len(r.Parts) > 0 && len(r.Parts) == len(s.Parts)) {
		r.takeCounts(&s.record)
		s.record = r
	} else {
		if r.Wording.Inexact && len(s.Parts) == 0 {
			s.markInexact()
		}
		s.UsualSince = cmp.Or(s.UsualSince, r.UsualSince)
		if r.Since.Before(s.Since) && len(s.Parts) == 0 {
			s.Since = r.Since
			s.Change = r.Change
			s.Rollout = r.Rollout
			s.summarize()
		}
	}
}

// corrections returns the entries for incidents that have ended, and whose figures late reports have changed.
func (h *history) corrections(current []record) (entries []entry) {
	for _, r := range current {
		if s := h.latest(r.Key); s != nil && !r.Until.IsZero() && !s.Until.IsZero() && r.continues(&s.record) && r.corrects(&s.record) {
			corrected := *s
			corrected.take(r)
			if r.Until.After(corrected.Until) {
				corrected.end(r.Until)
			}
			entries = append(entries, entry{record: corrected.record})
		}
	}
	return entries
}

// write stores the entries that the budgets allow. Ends and counts need none. It returns how many it left out.
func (h *history) write(ctx context.Context, now time.Time, entries []entry) (skipped int, err error) {
	for _, e := range entries {
		budget := h.lineBudget
		if e.ofTraffic() {
			budget = h.trafficBudget
		}
		if e.kind != events.IncidentEnded && e.kind != "" && !budget.AllowN(now, 1) {
			skipped++
			continue
		}
		if err := h.record(ctx, &e.record, now); err != nil {
			return skipped, err
		}
		if e.kind == "" {
			continue
		}
		e.Parts = nil
		e.Scopes = nil
		e.Origins = nil
		e.FormerOrigins = nil // an event is small
		data, err := json.Marshal(e.record)
		if err != nil {
			return skipped, fmt.Errorf("encode incident %s: %w", e.Key, err)
		}
		message := e.Sentence(utcClock)
		if e.kind == events.IncidentEnded && e.Wording == (wording{}) {
			message = "Ended: " + message
		}
		if _, err := h.events.Append(ctx, api.Event{Kind: e.kind, Group: e.Group, Actor: "manager", Message: message, Data: data}); err != nil {
			return skipped, err
		}
	}
	return skipped, nil
}

// record stores r and sets its id: that of the incident which it continues, or the next one.
func (h *history) record(ctx context.Context, r *record, now time.Time) error {
	h.writing.Lock()
	defer h.writing.Unlock()
	var old *record
	s := stored{Written: now.UTC()}
	r.ID, r.Title = h.nextID(), r.title()
	if last := h.latest(r.Key); last != nil {
		if old = r.succeed(&last.record); old != nil {
			s.version = last.version
		}
	}
	s.record = *r
	timeline, err := h.timeline(ctx, r.ID, observations(old, r, now)...)
	if err != nil {
		return err
	}
	return h.put(ctx, s, timelinesPrefix, timeline)
}

func utcClock(t time.Time) string { return t.UTC().Format("15:04 UTC") }

// lineRecords returns the records of the summary's other lines and of the alerts that fire. seen
// holds when each line was first seen, and is updated.
func lineRecords(lines []api.Trouble, alerts []api.Alert, seen map[string]time.Time, now time.Time) (records []record) {
	for _, a := range alerts {
		if alerting.IsIncidentRule(a.Name()) || alerting.IsTroubleRule(a.Name()) || a.Redundant {
			continue // an incident or a line has its own record
		}
		records = append(records, record{Group: validGroup(a.Labels[binnacle.LabelGroup]), Incident: api.Incident{
			Key: alerting.Key(a), Kind: api.IncidentAlert, Alert: a.Name(),
			Severity: a.Severity(), Since: a.Since, Link: "/alerts",
			Summary: []api.Phrase{{Text: "Alert " + a.Name(), Severity: a.Severity(), Link: "/alerts"}, {Text: ": " + sentence(a.Summary())}},
		}})
	}
	first := maps.Clone(seen)
	clear(seen)
	for _, t := range lines {
		if t.Severity == api.Info || strings.HasPrefix(t.Key, keyPrefix) || strings.HasPrefix(t.Key, "alert/") {
			continue
		}
		seen[t.Key] = cmp.Or(first[t.Key], now)
		if now.Sub(seen[t.Key]) < lineAfter {
			continue
		}
		if kind, _, _ := strings.Cut(t.Key, "/"); kind == "node" || kind == "backend" {
			t.Subject = strings.ToUpper(kind[:1]) + kind[1:] + " " + t.Subject
		}
		_, cause, _ := strings.Cut(t.Text, ": ")
		var groups []binnacle.Group
		if t.Group != "" {
			groups = []binnacle.Group{t.Group}
		}
		records = append(records, record{Incident: api.Incident{
			Key: t.Key, Kind: api.IncidentOther, Groups: groups, Severity: t.Severity, Since: cmp.Or(t.Since, seen[t.Key]).UTC(), Link: t.Link, Cause: clip(cause),
			Summary: []api.Phrase{{Text: t.Subject, Severity: t.Severity, Link: t.Link}, {Text: " " + sentence(t.Text)}},
		}})
	}
	return records[:min(len(records), maxLines)]
}

// validGroup returns the label of a user's rule if it can name a group.
func validGroup(label string) binnacle.Group {
	if binnacle.CheckName("group", strings.TrimPrefix(label, dialect.ProxyPrefix)) != nil {
		return ""
	}
	return binnacle.Group(label)
}

func sentence(text string) string { return clip(strings.TrimSuffix(text, ".")) + "." }

func clip(text string) string { return words.Clip(text, maxText) }
