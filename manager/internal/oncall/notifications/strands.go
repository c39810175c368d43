package notifications

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// An incident can have several causes that began together, which package history calls strands. Each has its own
// silences and its own end. So receivers get the incident as it would be without those that are silenced.

// A strand is one of them.
type strand struct {
	name string
	// Incident is as it would be shown alone.
	api.Incident
	// silencedBy has the silences that hold now, and isHeld says that one did when its harm was last seen.
	silencedBy []string
	isHeld     bool
	// released is the end of the silences that held when it was found, or zero.
	released time.Time
}

func (s strand) lasts() bool { return s.Until.IsZero() }

// A hearing is what receivers get of an incident.
type hearing struct {
	history.Record
	// silencedBy is set if each strand that counts has a silence now, and isHeld if each had one at its last harm.
	silencedBy []string
	isHeld     bool
	// severity is set if the record lacks some strands. hasExpired says that the others can no longer return.
	severity   api.Severity
	hasExpired bool
}

func (d *decider) strandsOf(r *history.Record) (all []strand) {
	for _, name := range r.Strands() {
		s := strand{name: name, Incident: r.Only(name).Show()}
		lastSeen := s.Until
		if in := d.followed[r.Key]; in != nil && s.lasts() {
			lastSeen = in.CalmSinceOf(name)
		}
		sub := d.subjectOf(api.Alert{}, new(s.Incident))
		s.silencedBy = d.Silences.Matching(sub, d.Now)
		s.isHeld = (s.lasts() && s.silencedBy != nil) || (!lastSeen.IsZero() && d.Silences.Matching(sub, lastSeen) != nil)
		s.released = d.Silences.HeldUntil(sub, s.Episodes[0].Joined, d.Now)
		all = append(all, s)
	}
	return all
}

// hearingOf returns that of a record, which may be zero.
func (d *decider) hearingOf(r history.Record) hearing {
	all := d.strandsOf(&r)
	if all == nil {
		return hearing{Record: r}
	}
	// One that people have heard of stays, so that they get its end. It only must not speak for another.
	isOtherTold := slices.ContainsFunc(all, func(s strand) bool { return s.lasts() && !s.isHeld })
	isHidden := func(s strand) bool { return s.isHeld && (!s.released.IsZero() || (s.lasts() && isOtherTold)) }
	told := slices.DeleteFunc(slices.Clone(all), isHidden)
	h := heldAmong(hearing{Record: announced(r, all)}, all)
	if len(told) == 0 || len(told) == len(all) {
		return h
	}

	var names []string
	for _, s := range told {
		names = append(names, s.name)
	}
	part := heldAmong(hearing{Record: h.Only(names...), severity: api.Warning}, told)
	part.Incident = part.Show()
	for _, s := range all {
		if isHidden(s) && s.lasts() {
			part.Brief = brief.Mention(part.Brief, "Silenced", s.Brief)
		}
	}
	if slices.ContainsFunc(part.Parts, func(p history.Record) bool { return p.Severity == api.Critical && !p.Marked.Lowered }) {
		part.severity = api.Critical
	}
	part.hasExpired = !part.Until.IsZero() && r.Until.IsZero() && !d.isBefore(part.Until.Add(alerting.ReopenWithin))
	if part.hasExpired && !d.isOpenAt(r.Key) {
		return h
	}
	return part
}

// heldAmong notes whether all of some strands that last are silenced, or else all of them.
func heldAmong(h hearing, strands []strand) hearing {
	if slices.ContainsFunc(strands, strand.lasts) {
		strands = slices.DeleteFunc(slices.Clone(strands), func(s strand) bool { return !s.lasts() })
	}
	h.isHeld = !slices.ContainsFunc(strands, func(s strand) bool { return !s.isHeld })
	for _, s := range strands {
		if s.silencedBy == nil {
			h.silencedBy = nil
			return h
		}
		h.silencedBy = slices.Concat(h.silencedBy, s.silencedBy)
	}
	slices.Sort(h.silencedBy)
	h.silencedBy = slices.Compact(h.silencedBy)
	return h
}

// announced returns a record in which a strand that has outlasted the silence of its start is news from then on.
func announced(r history.Record, strands []strand) history.Record {
	r.Parts, r.Episodes = slices.Clone(r.Parts), slices.Clone(r.Episodes)
	for i := range min(len(r.Parts), len(r.Episodes)) {
		p := &r.Parts[i]
		s := strands[slices.IndexFunc(strands, func(s strand) bool { return s.name == p.Strand })]
		if !s.isHeld && !s.released.IsZero() && p.Until.IsZero() {
			p.Announced, p.Joined = timerange.Later(p.Announced, s.released), s.released
			r.Episodes[i].Announced, r.Episodes[i].Joined = p.Announced, p.Joined
		}
	}
	return r
}

// isOpenAt reports whether a receiver is owed the end of an incident.
func (d *decider) isOpenAt(key string) bool {
	return slices.ContainsFunc(d.Recipients.Conversations, func(c alerting.Conversation) bool { return c.IsOpen && alerting.Key(c.Alert) == key })
}

// severityHeard returns that of an incident without its silenced strands, or "" if receivers get all of it.
func (d *decider) severityHeard(key string) api.Severity {
	return d.hearingOf(*cmp.Or(d.byKey[key], new(history.Record))).severity
}

// closingOf returns the brief of an incident that is over. It is about the strands that have ended last, because people
// have had the all-clear of the others.
func closingOf(r *history.Record) api.Brief {
	isEarly := func(name string) bool { return hasEndedEarly(r, r.Only(name).Until) }
	return r.BriefLedBy(slices.DeleteFunc(r.Strands(), isEarly)...)
}

// hasEndedEarly reports whether the all-clear of a strand with some end is due before that of its incident.
func hasEndedEarly(r *history.Record, end time.Time) bool {
	return !end.IsZero() && (r.Until.IsZero() || r.Until.Sub(end) >= alerting.AllClearAfter(0))
}

// earlyEnds returns the strands that have had their all-clear before the others. The all-clear of the whole incident
// tells of those that end with it, and of its outage if only warnings are left.
func earlyEnds(r *history.Record) (ends []alerting.Return) {
	recovered, _ := alerting.AllClearOf(&r.Incident)
	outage := alerting.OutageOf(&r.Incident)
	for _, name := range r.Strands() {
		own := r.Only(name)
		last := slices.MaxFunc(own.Parts, func(a, b history.Record) int { return a.Until.Compare(b.Until) })
		isRecovery := outage.Key == name && !outage.Until.IsZero() && (!recovered.IsZero() || !r.Until.IsZero())
		if !hasEndedEarly(r, own.Until) || !last.AllClear.After(own.Until) || isRecovery {
			continue
		}
		in := own.Show()
		whole := api.IncidentEpisode{Since: in.Since, Until: in.Until, Paused: in.Card.Paused, Ending: in.Ending, Brief: in.Brief}
		ends = append(ends, alerting.Return{IncidentEpisode: whole, AllClear: last.AllClear, Order: last.AllClear})
	}
	return ends
}
