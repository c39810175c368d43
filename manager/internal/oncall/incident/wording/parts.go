package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// UTCClock writes a time for readers whose zone is not known.
func UTCClock(t time.Time) string { return t.UTC().Format("15:04 UTC") }

// A Clause says what happens to some requests. Its verb is the only word that changes when an incident ends.
type Clause struct {
	Subject string `json:"subject"`
	Present string `json:"present"`
	Past    string `json:"past"`
}

func (c Clause) text(hasEnded bool) string {
	if hasEnded {
		return c.Subject + " " + c.Past
	}
	return c.Subject + " " + c.Present
}

// Parts holds what the brief of an incident has beyond the fields of that. Versions up to 0.10 have stored the service
// and the endpoints within the subject, and nothing from Service on.
type Parts struct {
	Clause
	// Where confines it to some gateways or clients. It is empty or begins with a comma.
	Where string `json:"where,omitempty"`
	// Others says what has happened at the endpoints whose requests have not failed.
	Others Clause `json:"others,omitzero"`
	// Named says that the cause has the name of a service beside its address.
	Named bool `json:"named,omitempty"`
	// Traced is the reason that the cause has from spans, if the counts do not know it.
	Traced reason.Reason `json:"traced,omitempty"`
	// Inexact says that some of its requests count at other times than their own.
	Inexact bool `json:"inexact,omitempty"`
	// Advice is given while the incident lasts.
	Advice string `json:"advice,omitempty"`

	// Service and Recovery are those of the brief.
	Service  string `json:"service,omitempty"`
	Recovery string `json:"recovery,omitempty"`
	// Backend is set if the subject only counts its endpoints. Routes has those that it does not name.
	Backend string `json:"backend,omitempty"`
	Routes  string `json:"routes,omitempty"`
	// Place ends the title, as in "to GET /orders in service shop".
	Place string `json:"place,omitempty"`
	// Harmed of Of requests make its share. They are set only if that is exact, and they are few.
	Harmed uint64 `json:"harmed,omitempty"`
	Of     uint64 `json:"of,omitempty"`
	// Usual is the share or the rate without the incident, and Latency compares that of slow requests with theirs.
	Usual   string `json:"usual,omitempty"`
	Latency string `json:"latency,omitempty"`
	// CountsOthers says that the counts of the incident are also those of other episodes.
	CountsOthers bool `json:"-"`
}

// Headline returns that of the brief.
func (w Parts) Headline(hasEnded bool) string {
	text := w.text(hasEnded)
	if w.Backend != "" {
		text += " at " + w.Backend
	}
	if w.Latency != "" {
		text += ", " + w.Latency
	}
	return text + w.Where
}

// Brief returns that of an incident. start is the one to show, and returned is when its cause last came back, or zero.
func (w Parts) Brief(in *api.Incident, start, returned time.Time) api.Brief {
	lasts := in.Until.IsZero()
	b := api.Brief{Service: w.Service, Headline: w.Headline(!lasts), Recovery: w.Recovery}
	if len(in.Nodes) > 0 && w.Recovery != "" { // The other gateways have worked all along.
		b.Recovery += strings.Replace(w.Where, ", only", "", 1)
	}
	b = brief.With(b, api.BriefImpact, brief.Words(w.impact(in)))
	b = brief.With(b, api.BriefCause, []api.Phrase{{Text: in.Cause, Link: in.Examples}})
	b = brief.Add(b, api.BriefCause, brief.Words(api.OriginSentence(in.Origins)))
	b = brief.With(b, api.BriefChange, in.Change)
	b = brief.During(b, start, in.Until)
	if w.Others.Subject != "" {
		b = brief.Note(b, w.Others.text(!lasts))
	}
	b = brief.Note(b, Marked(in), in.WhyCritical())
	switch {
	case in.Returns > 0 && lasts && returned.After(in.Since):
		b = brief.During(b, returned, in.Until)
		b = brief.Add(b, api.BriefNote, []api.Phrase{{Text: "It first happened at "}, {Time: start}})
	case in.Returns > 0 && !lasts && returned.After(in.Since):
		b = brief.Add(b, api.BriefNote, []api.Phrase{{Text: "It came and went, and last returned at "}, {Time: returned}})
	case in.Returns > 0 && !lasts:
		b = brief.Note(b, "It came and went")
	}
	if w.Inexact {
		b = brief.Note(b, "The times and figures may be inexact, because exports were lost or misdated")
	}
	if lasts {
		b = brief.Note(b, w.Advice)
	}
	return b
}

// impact counts the harm of an incident, and names its endpoints.
func (w Parts) impact(in *api.Incident) string {
	count := api.IncidentEpisode{Counts: in.Counts, Certainty: api.CertaintyOf(in.Estimated, in.AtLeast)}.HarmedRequests()
	isWhole := in.Counts == nil || (len(in.Counts) == 1 && in.Counts.Total() == w.Harmed && !in.AtLeast)
	var figures []string
	switch {
	case w.Of > w.Harmed && isWhole:
		figures = []string{fmt.Sprintf("%d of %d %s", w.Harmed, w.Of, w.Past), w.Usual}
	case count != "" && w.CountsOthers:
		figures = []string{count + " in all"}
	case count != "", in.Kind == api.IncidentNoTraffic:
		figures = []string{count, w.Usual}
	}
	if in.ReportedUsers > 0 {
		figures = append(figures, "at least "+words.Count(in.ReportedUsers, "user"))
	}
	if in.ConsumerCount > 0 {
		figures = append(figures, words.Count(in.ConsumerCount, "consumer"))
	}
	return join(" · ", join(", ", figures...), w.Routes)
}

// join leaves out the empty texts.
func join(separator string, texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), separator)
}

// Title says what is wrong with the requests of an incident of some kind, in words that stay true after its end. It
// reports false if the parts are about no requests.
func (w Parts) Title(of api.IncidentKind) (string, bool) {
	_, storedPlace, _ := strings.Cut(w.Subject, "equests ")
	place := cmp.Or(w.Place, storedPlace)
	if place == "" || of == api.IncidentBurn {
		return "", false
	}
	what := map[api.HarmKind]string{
		api.HarmIncomplete: "Incomplete", api.HarmRejected: "Rejected", api.HarmClientError: "Refused",
		api.HarmRedirected: "Redirected", api.HarmSlow: "Slow", api.HarmMissing: "Missing",
	}[w.HarmKind(of)]
	return cmp.Or(what, "Failed") + " requests " + place, true
}
