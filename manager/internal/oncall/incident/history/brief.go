package history

import (
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// This file makes the brief of a record, and the sentence and the title that follow from the same parts.

// hasParts is false for the record of an alert, or of another line of the status. That has only its sentence.
func (r *Record) hasParts() bool { return r.Wording.Subject != "" }

// Start returns the one that people are shown. An export has no times of single requests, so the harm in the first one
// need not have begun before a change within it.
func (r *Record) Start() time.Time {
	if len(r.Parts) > 0 {
		first := slices.MinFunc(r.Parts, func(a, b Record) int { return a.Start().Compare(b.Start()) })
		return timerange.Later(r.Since, first.Start())
	}
	if !r.Until.IsZero() && r.Changed.After(r.Until) {
		return r.Since
	}
	return timerange.Later(r.Since, r.Changed)
}

// MakeBrief returns that of a record with its present counts. The worst episode leads, and the note has the others.
func (r *Record) MakeBrief() api.Brief { return r.BriefLedBy() }

// BriefLedBy returns the brief with the worst episode of some strands as its subject. Without any, all can lead.
func (r *Record) BriefLedBy(strands ...string) api.Brief {
	counted := r.Incident
	counted.Counts = r.CountsByKind()
	return r.briefWith(counted, strands...)
}

// Summarize writes the Summary of a record. That has no counts, which would change it with each export.
func (r *Record) Summarize() {
	if r.hasParts() {
		r.Summary = brief.Summary(&r.Incident, r.briefWith(api.Incident{}))
	}
}

func (r *Record) briefWith(counted api.Incident, leading ...string) api.Brief {
	if !r.hasParts() {
		return brief.During(brief.OfText(r.text()), r.Since, r.Until)
	}
	all := ranked(r.AllParts())
	first := max(0, slices.IndexFunc(all, func(p Record) bool { return slices.Contains(leading, p.Strand) }))
	all = slices.Concat(all[first:first+1], all[:first], all[first+1:])
	lead := &all[0]
	lead.Counts, lead.Estimated, lead.AtLeast = counted.Counts, counted.Estimated, counted.AtLeast
	lead.ReportedUsers, lead.ConsumerCount = counted.ReportedUsers, counted.ConsumerCount
	lead.CriticalBecause = r.CriticalBecause
	var others []api.Brief
	for _, p := range all[1:] {
		others = append(others, p.Wording.Brief(&p.Incident, p.Start(), p.Returned))
	}
	lead.Wording.CountsOthers = others != nil
	return brief.Mention(lead.Wording.Brief(&lead.Incident, lead.Start(), lead.Returned), "Also", others...)
}

// text returns the sentence of a record without parts.
func (r *Record) text() string {
	text := r.Sentence(wording.UTCClock)
	if r.Kind == api.IncidentAlert { // It begins with the name of the rule.
		_, text, _ = strings.Cut(text, ": ")
	}
	return text
}

// MakeTitle says what is wrong and where, in words that stay true after the end.
func (r *Record) MakeTitle() string {
	const maxTitle = 120

	if title, isOfRequests := r.Wording.Title(r.Kind); isOfRequests {
		return words.Clip(title, maxTitle) + r.otherEndpoints()
	}
	title := r.text()
	switch {
	case r.hasParts():
		title = brief.Title(api.Brief{Service: r.Wording.Service, Headline: r.Wording.Subject + " " + r.Wording.Past})
	case r.Kind != api.IncidentAlert:
		title, _, _ = strings.Cut(title, ": ")
	}
	return words.Clip(strings.TrimSuffix(title, "."), maxTitle)
}

// otherEndpoints counts the endpoints of the episodes that the title is not about, because the incident's requests
// include theirs. It returns "" if there are none.
func (r *Record) otherEndpoints() string {
	others := r.EndpointCount - r.Size.Endpoints
	if len(r.Parts) < 2 || r.Size.Endpoints == 0 || others <= 0 {
		return ""
	}
	return ", and harm at " + words.Plural(others, "other endpoint")
}
