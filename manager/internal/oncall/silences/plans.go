package silences

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// A short or declared silence, or a window, that is older than some harm has announced that harm. This file finds such plans, and
// keeps them for reports after their silences have left the list.

const (
	// pastPlansPrefix begins the keys of those that have left it.
	pastPlansPrefix = "planned-silences/"
	// They are kept as long as incidents, within a bound.
	keepPlansMonths, maxPastPlans = 13, 3000
	// longestPlan keeps a forgotten silence from excusing every outage. One that is declared a plan may be longer.
	longestPlan, longestDeclared = day, 7 * day
)

// saved has what the manager knew when a silence was saved.
type saved struct {
	Time time.Time `json:"time"`
	// IsLong says that it was no plan, which ending it early does not change.
	IsLong bool `json:"long,omitempty"`
	// IsDeclared says that it was declared a plan.
	IsDeclared bool `json:"declared,omitempty"`
	// Running has the keys of the incidents that lasted.
	Running []string `json:"running,omitempty"`
	// Interval is the longest time between two exports of its services. The times of their harm are known no better.
	Interval time.Duration `json:"interval,omitempty"`
}

func (s *Store) noteSaved(one *silence, now time.Time, isDeclared bool) {
	one.Saved = &saved{Time: now, IsLong: one.isLong() && !isDeclared, IsDeclared: isDeclared}
	for _, in := range s.o.History.Current() {
		if in.Until.IsZero() {
			one.Saved.Running = append(one.Saved.Running, in.Key)
		}
	}
	for _, g := range s.reach(one) {
		one.Saved.Interval = max(one.Saved.Interval, s.o.Interval(g))
	}
}

func (s *silence) isLong() bool { return s.Repeat == nil && s.EndsAt.Sub(s.StartsAt) > longestPlan }

// mayBeDeclared reports whether a silence is short enough to be declared a plan.
func (s *silence) mayBeDeclared() bool {
	return s.Repeat != nil || s.EndsAt.Sub(s.StartsAt) <= longestDeclared
}

// isPlan reports whether it counts as planned work. One for a single incident is younger than that.
func (s *silence) isPlan() bool { return !s.asSaved().IsLong && !s.isOfIncident() }

func (s *silence) isOfIncident() bool {
	return slices.ContainsFunc(s.Matchers, func(m api.Matcher) bool { return m.Name == LabelIncidentID && m.Op == "=" })
}

// checkDeclaration says why a silence cannot be declared a plan.
func (s *silence) checkDeclaration() error {
	switch {
	case s.isOfIncident():
		return httpkit.Fail(http.StatusBadRequest, "planned: an incident that has begun cannot be planned work")
	case !s.mayBeDeclared():
		return httpkit.Fail(http.StatusBadRequest, "planned: only a silence of up to seven days can be planned work; choose an earlier end")
	}
	return nil
}

// asSaved also serves the silences of older versions, which were saved at their start or before.
func (s *silence) asSaved() saved {
	if s.Saved == nil {
		return saved{Time: s.StartsAt, IsLong: s.isLong()}
	}
	return *s.Saved
}

// precedes reports whether a plan is older than an incident. Harm that follows at once can seem to begin
// an export earlier.
func (p saved) precedes(in *api.Incident) bool {
	wasKnown := slices.Contains(p.Running, in.Key) && in.Since.Before(p.Time)
	return !wasKnown && !in.Since.Add(p.blur()).Before(p.Time)
}

func (p saved) blur() time.Duration { return max(p.Interval, tally.Step) }

// windows returns those that overlap a range.
func (s *silence) windows(within timerange.Span) (all []timerange.Span) {
	for at := within.Since; ; {
		w, isLeft := s.window(at)
		if !isLeft || !w.From.Before(within.Until) {
			return all
		}
		all = append(all, timerange.Span{Since: w.From, Until: w.Until})
		at = w.Until
	}
}

// Planned returns an episode with the windows in which it was planned. It returns a part for each endpoint if those
// differ between its endpoints.
func (s *Store) Planned(e outages.Episode) []outages.Episode {
	var hasOthers bool
	if e.Planned, hasOthers = s.plansOf(&e); !hasOthers {
		return []outages.Episode{e}
	}
	parts := e.ByEndpoint()
	for i := range parts {
		parts[i].Planned, _ = s.plansOf(&parts[i])
	}
	if !slices.ContainsFunc(parts, func(part outages.Episode) bool { return !slices.Equal(part.Planned, e.Planned) }) {
		return []outages.Episode{e}
	}
	return parts
}

// plansOf returns the windows in which all of an episode was planned. It also reports whether other plans have its time.
func (s *Store) plansOf(e *outages.Episode) (_ timerange.Spans, hasOthers bool) {
	harm, set := e.Spans.Hull(), s.Set()
	var planned []timerange.Span
	// windowsOf returns those of some terms that the episode fits.
	windowsOf := func(terms []silence) timerange.Spans {
		var fitting []timerange.Span
		for i := range terms {
			windows := terms[i].windows(harm)
			if len(windows) > 0 && set.fits(&terms[i], subjectOfHarm(&e.Incident)) {
				fitting = append(fitting, windows...)
			} else if len(windows) > 0 {
				hasOthers = true
			}
		}
		return timerange.Union(fitting...)
	}
	add := func(one silence) {
		if !harm.Since.Before(one.EndsAt) {
			return
		}
		// Harm is planned where terms that are older than it have announced it, unless an edit has taken that back.
		windows := windowsOf(slices.DeleteFunc(one.terms(), func(t silence) bool {
			return t.asSaved().IsLong || !t.asSaved().precedes(&e.Incident)
		}))
		if one.Former != nil {
			windows = windows.Within(windowsOf(one.inForce())...)
		}
		p := one.asSaved()
		for _, w := range windows {
			// An end of the harm that is known no better belongs to the window.
			blurred := w.Widened(p.blur())
			if !harm.Since.Before(blurred.Since) {
				w.Since = blurred.Since
			}
			if !harm.Until.After(blurred.Until) {
				w.Until = blurred.Until
			}
			planned = append(planned, w)
		}
	}
	for one := range set.all {
		add(one)
	}
	for _, one := range s.pastPlans.All() {
		add(one)
	}
	return timerange.Union(planned...), hasOthers
}

// Held returns the times of a range in which any silence fits some harm.
func (s *Store) Held(harm *api.Incident, within timerange.Span) timerange.Spans {
	return s.Set().windowsOf(subjectOfHarm(harm), within)
}

// MarkHeld returns an incident for the receivers. Its episodes that a silence fits are no news, although the silence
// does not fit all of it. If others last, its brief is about those.
func (s *Set) MarkHeld(whole api.Incident, now time.Time) api.Incident {
	if len(whole.Episodes) <= 1 || whole.Episodes[0].Groups != nil {
		return whole
	}
	var told, held []api.Brief
	whole.Episodes = slices.Clone(whole.Episodes)
	for i, e := range whole.Episodes {
		in := whole
		in.Kind, in.Severity, in.Backends = e.Kind, e.Severity, e.Backends
		in.BackendAddress, in.Until, in.Episodes = e.BackendAddress, e.Until, whole.Episodes[i:i+1]
		in.Endpoints, in.EndpointCount = e.Endpoints, e.EndpointCount
		lastSeen := cmp.Or(e.Until, now)
		isHeld := len(s.windowsOf(subjectOfHarm(&in), timerange.Span{Since: lastSeen, Until: lastSeen.Add(1)})) > 0
		if isHeld {
			whole.Episodes[i].Announced = time.Time{}
		}
		switch {
		case !e.Until.IsZero():
		case isHeld:
			held = append(held, e.Brief)
		default:
			told = append(told, e.Brief)
		}
	}
	if told != nil && held != nil {
		whole.Brief = brief.Mention(brief.Mention(told[0], "Also", told[1:]...), "Silenced", held...)
	}
	return whole
}

// subjectOfHarm returns a subject that has only what in says, and so stays the same after the incident has ended.
func subjectOfHarm(in *api.Incident) *Subject {
	sub := &Subject{alert: alertOf(in), incident: in, isHarm: true, groups: in.Groups, backends: in.Backends}
	sub.blaming = []api.Incident{{Backends: in.Backends, BackendAddress: in.BackendAddress}}
	sub.kinds = []api.IncidentKind{in.Kind}
	sub.joined = joinedOf(in)
	if len(in.Endpoints) >= in.EndpointCount {
		sub.endpoints = in.Endpoints
	}
	if len(in.Backends) == 0 {
		sub.backends = []binnacle.BackendID{""}
	}
	return sub
}

// keepPlans copies the plans among some expired silences, and deletes the oldest copies.
func (s *Store) keepPlans(ctx context.Context, ids []string) error {
	isShort := func(terms silence) bool { return !terms.asSaved().IsLong }
	changes := map[string]*silence{}
	for _, id := range ids {
		if one, isStored := s.stored(id); isStored && slices.ContainsFunc(one.terms(), isShort) {
			one.Author, one.EditedBy, one.Reason, one.Noted = "", "", "", nil
			changes[id] = &one
		}
	}
	if len(changes) == 0 {
		return nil
	}
	room := maxPastPlans - len(changes)
	latestFirst := func(a, b silence) int { return b.EndsAt.Compare(a.EndsAt) }
	for i, old := range slices.SortedFunc(maps.Values(s.pastPlans.All()), latestFirst) {
		if i >= room || old.EndsAt.AddDate(0, keepPlansMonths, 0).Before(time.Now()) {
			changes[old.ID] = nil
		}
	}
	return s.pastPlans.Write(ctx, changes)
}
