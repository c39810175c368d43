package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// This file has what records say of their episodes. A record with one episode is that episode, as are
// all records of earlier versions. One with more has a record of each as its parts.

// AllParts returns a record for each episode.
func (r *Record) AllParts() []Record {
	if len(r.Parts) > 0 {
		return r.Parts
	}
	return []Record{*r}
}

// Combine returns the record of some episodes, without counts. It speaks of those that last, or else of
// all. The worst of them gives it its sentence, and the others add their causes.
func Combine(parts []Record) Record {
	told := toldOf(parts)
	r := told[0]
	var others []string
	for _, p := range told[1:] {
		if p.Cause != r.Cause && len(others) < harm.MaxNamed {
			others = harm.Union(others, []string{wording.InTense(p.Cause, &p.Incident) + elsewhere(&p, &told[0])})
		}
		if p.Until.After(r.Until) {
			r.Until, r.UsualSince = p.Until, p.UsualSince
		}
		if p.Severity == r.Severity { // a lesser episode does not undo the recovery of the worst
			r.Ending = cmp.Or(r.Ending, p.Ending)
		}
		if p.Until.IsZero() { // a silence must fit all that lasts
			r.Backends = confinedTo(r.Backends, p.Backends)
			r.Nodes = confinedTo(r.Nodes, p.Nodes)
		}
		endpoints := harm.Union(r.Endpoints, p.Endpoints)
		r.Endpoints = endpoints[:min(len(endpoints), harm.MaxListed)]
		r.EndpointCount = max(r.EndpointCount, p.EndpointCount, len(endpoints))
	}
	if others != nil {
		r.Summary = append(slices.Clip(r.Summary), api.Phrase{Text: " Also: " + strings.Join(others, "; ") + "."})
	}
	for _, p := range parts {
		r.Since = timerange.Earlier(r.Since, p.Since)
		r.Counted = timerange.Later(r.Counted, p.Counted)
		r.Groups = harm.Union(r.Groups, p.Groups)
		if alerting.Worse(p.Severity, r.Severity) {
			r.Severity = p.Severity
		}
	}
	isLonger := r.Until.Truncate(time.Minute).After(told[0].Until) || told[0].Since.Truncate(time.Minute).After(r.Since)
	if isLonger && !r.Until.IsZero() { // Times are shown in minutes.
		whole := []api.Phrase{{Text: " The whole incident ran from "}, {Time: r.Since}, {Text: " to "}, {Time: r.Until}, {Text: "."}}
		r.Summary = slices.Concat(r.Summary, whole)
	}
	r.Announced, r.Scopes = time.Time{}, nil
	return r
}

// toldOf returns the episodes that last, or else all. The worst comes first.
func toldOf(parts []Record) []Record {
	told := slices.DeleteFunc(slices.Clone(parts), func(p Record) bool { return !p.Until.IsZero() })
	if len(told) == 0 {
		told = slices.Clone(parts)
	}
	slices.SortStableFunc(told, func(a, b Record) int {
		if a.Severity != b.Severity {
			return cmp.Compare(a.Severity, b.Severity) // critical sorts before warning
		}
		if a.Until.IsZero() {
			return cmp.Or(cmp.Compare(harm.RankOf(a.Kind), harm.RankOf(b.Kind)), b.Announced.Compare(a.Announced))
		}
		return cmp.Or(cmp.Compare(harm.RankOf(a.Kind), harm.RankOf(b.Kind)), cmp.Compare(b.Requests, a.Requests))
	})
	return told
}

// elsewhere names the first endpoint of an episode, if another episode has none of its endpoints.
func elsewhere(p, lead *Record) string {
	isShared := slices.ContainsFunc(p.Endpoints, func(e api.IncidentEndpoint) bool { return slices.Contains(lead.Endpoints, e) })
	if isShared || len(p.Endpoints) == 0 || len(lead.Endpoints) == 0 {
		return ""
	}
	text := ", at " + p.Endpoints[0].Method + " " + p.Endpoints[0].Route
	if p.EndpointCount > 1 {
		text += " and others"
	}
	return text
}

// confinedTo joins two lists of places, of which an empty one stands for all.
func confinedTo[T comparable](a, b []T) []T {
	if len(a) == 0 || len(b) == 0 {
		return nil
	}
	return harm.Union(a, b)
}

// tellsMore reports whether an episode has begun, ended or become worse since an earlier record.
func (r *Record) tellsMore(old *Record) bool {
	if len(r.Parts) != len(old.Parts) {
		return len(r.Parts) > len(old.Parts)
	}
	return !slices.EqualFunc(r.Parts, old.Parts, func(a, b Record) bool { return a.Until.IsZero() == b.Until.IsZero() && !a.Replaces(&b) })
}

// SetEpisodes sets the episodes of an incident of the traffic. While it lasts, it is as severe as they are at present.
func (r *Record) SetEpisodes() {
	if !r.OfTraffic() || r.Kind == api.IncidentBurn {
		return
	}
	if len(r.SilentGroups) > 1 {
		r.Episodes = r.silentEpisodes()
		return
	}
	var present api.Severity
	r.Episodes = nil
	lead := toldOf(r.AllParts())[0]
	for _, p := range r.AllParts() {
		e := api.IncidentEpisode{
			Kind: p.Kind, Severity: p.Severity, Summary: p.Summary, Change: p.Change, Since: p.Since, Until: p.Until,
			Cause: p.Cause, Reason: p.Reason, Origins: p.Origins, Rollout: p.Rollout, Ending: p.Ending, Announced: p.Announced, Slow: min(p.Slow, p.Requests),
		}
		switch rest := p.Requests - e.Slow; {
		case p.Kind == api.IncidentNoTraffic:
			e.Missing = rest
		case p.Kind == api.IncidentSlow:
			e.Slow = p.Requests
		default:
			e.Failed = rest
		}
		isLead := p.Since.Equal(lead.Since) && p.Kind == lead.Kind && p.Cause == lead.Cause
		if isLead && len(r.Parts) > 1 {
			e.Title = p.MakeTitle()
		}
		r.Episodes = append(r.Episodes, e)
		if p.Until.IsZero() && alerting.Worse(p.Severity, present) {
			present = p.Severity
		}
	}
	r.Severity = cmp.Or(present, r.Severity)
}
