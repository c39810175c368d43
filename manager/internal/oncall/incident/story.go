package incident

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
)

// This file has what records say of their episodes. A record with one episode is that episode, as are
// all records of earlier versions. One with more has a record of each as its parts.

func (r *record) parts() []record {
	if len(r.Parts) > 0 {
		return r.Parts
	}
	return []record{*r}
}

// combine returns the record of some episodes, without counts. It speaks of those that last, or else of
// all. The worst of them gives it its sentence, and the others add their causes.
func combine(parts []record) record {
	told := slices.DeleteFunc(slices.Clone(parts), func(p record) bool { return !p.Until.IsZero() })
	if len(told) == 0 {
		told = slices.Clone(parts)
	}
	slices.SortStableFunc(told, func(a, b record) int {
		if a.Severity != b.Severity {
			return cmp.Compare(a.Severity, b.Severity) // critical sorts before warning
		}
		if a.Until.IsZero() {
			return cmp.Or(cmp.Compare(rankOf(a.Kind), rankOf(b.Kind)), b.Announced.Compare(a.Announced))
		}
		return cmp.Or(cmp.Compare(rankOf(a.Kind), rankOf(b.Kind)), cmp.Compare(b.Requests, a.Requests))
	})
	r := told[0]
	var others []string
	for _, p := range told[1:] {
		if p.Cause != r.Cause && len(others) < maxNamed {
			others = union(others, []string{p.Cause})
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
		endpoints := union(r.Endpoints, p.Endpoints)
		r.Endpoints = endpoints[:min(len(endpoints), maxListed)]
		r.EndpointCount = max(r.EndpointCount, p.EndpointCount, len(endpoints))
	}
	if others != nil {
		r.Summary = append(slices.Clip(r.Summary), api.Phrase{Text: " Also: " + strings.Join(others, "; ") + "."})
	}
	if r.Until.Truncate(time.Minute).After(told[0].Until) { // Times are shown in minutes.
		r.Summary = append(slices.Clip(r.Summary), api.Phrase{Text: " The incident ended at "}, api.Phrase{Time: r.Until}, api.Phrase{Text: "."})
	}
	for _, p := range parts {
		r.Since = earliest(r.Since, p.Since)
		r.Counted = latest(r.Counted, p.Counted)
		r.Groups = union(r.Groups, p.Groups)
		if alerting.Worse(p.Severity, r.Severity) {
			r.Severity = p.Severity
		}
	}
	r.Announced, r.Scopes = time.Time{}, nil
	return r
}

func union[T comparable](a, b []T) []T {
	for _, v := range b {
		if !slices.Contains(a, v) {
			a = append(slices.Clip(a), v)
		}
	}
	return a
}

// confinedTo joins two lists of places, of which an empty one stands for all.
func confinedTo[T comparable](a, b []T) []T {
	if len(a) == 0 || len(b) == 0 {
		return nil
	}
	return union(a, b)
}

// tellsMore reports whether an episode has begun, ended or become worse since an earlier record.
func (r *record) tellsMore(old *record) bool {
	if len(r.Parts) != len(old.Parts) {
		return len(r.Parts) > len(old.Parts)
	}
	return !slices.EqualFunc(r.Parts, old.Parts, func(a, b record) bool { return a.Until.IsZero() == b.Until.IsZero() && !a.replaces(&b) })
}

// tell sets the episodes of an incident of the traffic. While it lasts, it is as severe as they are at present.
func (r *record) tell() {
	if !r.ofTraffic() || r.Kind == api.IncidentBurn {
		return
	}
	var present api.Severity
	r.Episodes = nil
	for _, p := range r.parts() {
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
		r.Episodes = append(r.Episodes, e)
		if p.Until.IsZero() && alerting.Worse(p.Severity, present) {
			present = p.Severity
		}
	}
	r.Severity = cmp.Or(present, r.Severity)
}
