package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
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

// Combine returns the record of some episodes, without counts. Its fields are those of the episodes that last, or else
// of all, and the worst of those leads.
func Combine(parts []Record) Record {
	all := ranked(parts)
	r := all[0]
	for _, p := range all[1:] {
		r.Since = timerange.Earlier(r.Since, p.Since)
		r.Counted = timerange.Later(r.Counted, p.Counted)
		r.Groups = harm.Union(r.Groups, p.Groups)
		r.Estimated = r.Estimated || (p.Estimated && p.Kind != api.IncidentNoTraffic && p.Requests > 0)
		r.AtLeast = r.AtLeast || p.AtLeast
		if alerting.Worse(p.Severity, r.Severity) {
			r.Severity = p.Severity
		}
		if p.Until.IsZero() != all[0].Until.IsZero() {
			continue
		}
		if p.Until.After(r.Until) {
			r.Until, r.UsualSince = p.Until, p.UsualSince
		}
		if p.Severity == all[0].Severity { // a lesser episode does not undo the recovery of the worst
			r.Ending = cmp.Or(r.Ending, p.Ending)
		}
		if p.Until.IsZero() || p.Strand != all[0].Strand { // a silence must fit all that lasts
			r.Backends = confinedTo(r.Backends, p.Backends)
			r.BackendNames = confinedTo(r.BackendNames, p.BackendNames)
			if p.BackendAddress != r.BackendAddress {
				r.BackendAddress = ""
			}
			r.Nodes = confinedTo(r.Nodes, p.Nodes)
		}
		endpoints := harm.Union(r.Endpoints, p.Endpoints)
		r.Endpoints = endpoints[:min(len(endpoints), harm.MaxListed)]
		r.EndpointCount = max(r.EndpointCount, p.EndpointCount, len(endpoints))
	}
	if r.Ending == harm.EndingRejected && haveRejectionsRecovered(all, r.Until) {
		r.Ending = ""
	}
	r.Announced, r.Scopes, r.AtEndpoints, r.Selections = time.Time{}, nil, nil, nil
	r.Strand, r.Joined, r.Declared = "", time.Time{}, nil
	r.SetExposures(nil)
	return r
}

// haveRejectionsRecovered reports whether the rejections that hid the recovery of an episode have ended in one.
func haveRejectionsRecovered(parts []Record, end time.Time) bool {
	hidden := parts[slices.IndexFunc(parts, func(p Record) bool { return p.Ending == harm.EndingRejected })]
	return slices.ContainsFunc(parts, func(p Record) bool {
		return p.Strand == hidden.Strand && p.Until.Equal(end) && p.Ending == "" && p.Counts[api.HarmRejected] > 0
	})
}

// ranked returns the episodes that last, and then the others. The worst of each come first.
func ranked(parts []Record) []Record {
	return slices.SortedStableFunc(slices.Values(parts), func(a, b Record) int {
		lasts := a.Until.IsZero()
		switch {
		case lasts != b.Until.IsZero():
			return a.Until.Compare(b.Until)
		case a.present() != b.present():
			return cmp.Compare(a.present(), b.present()) // critical sorts before warning
		case lasts:
			return cmp.Or(cmp.Compare(harm.RankOf(a.Kind), harm.RankOf(b.Kind)), b.Announced.Compare(a.Announced))
		}
		return cmp.Or(cmp.Compare(harm.RankOf(a.Kind), harm.RankOf(b.Kind)), cmp.Compare(b.Requests, a.Requests))
	})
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

// Show returns the incident of a record with all that follows from it, apart from the names of consumers.
func (r Record) Show() api.Incident {
	r.Groups = services.OfIncident(r.Incident)
	r.Title = r.MakeTitle()
	r.Brief = r.MakeBrief()
	r.SetEpisodes()
	for i, p := range r.shownParts() {
		r.Episodes[i].Brief = p.MakeBrief()
	}
	r.Card = r.MakeCard()
	if why := r.Wording.Traced; why != "" {
		r.TracedCause = why.Describe().Text
	}
	return r.Incident
}

// shownParts returns the record of each of Episodes.
func (r *Record) shownParts() []Record {
	if len(r.SilentGroups) > 1 {
		return r.SilentGroups[:len(r.Episodes)]
	}
	return r.AllParts()[:len(r.Episodes)]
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
	r.Counts = r.CountsByKind()
	lead := ranked(r.AllParts())[0]
	for i, p := range r.AllParts() {
		e := api.IncidentEpisode{
			Kind: p.Kind, Severity: p.present(), Marked: p.Marked, Summary: p.Summary, Change: p.Change, Since: p.Since, Until: p.Until,
			Cause: p.Cause, Reason: p.Reason, Origins: p.Origins, Rollout: p.Rollout, Ending: p.Ending, Announced: p.Announced,
			Backends: p.Backends, BackendAddress: p.BackendAddress, Endpoints: p.Endpoints, EndpointCount: p.EndpointCount, Counts: p.CountsByKind(),
			BackendDeploy: p.BackendDeploy,
			Certainty:     api.CertaintyOf(p.Estimated, p.AtLeast),
			Joined:        p.Joined, Key: p.Strand, Returns: p.Returns, Paused: p.paused().Seconds(),
		}
		if !p.Joined.IsZero() {
			e.Relapsed = p.Relapsed
		}
		if e.Counts[api.HarmSlow] == e.Counts.Total() && e.Counts.Total() > 0 {
			e.Certainty = cmp.Or(e.Certainty, r.Counts.CertaintyOf(api.HarmSlow))
		}
		e.Harm = r.linkedCounts(e.Counts, i+1)
		e.Slow, e.Missing = e.Counts[api.HarmSlow], e.Counts[api.HarmMissing]
		e.Failed = e.Counts.Total() - e.Slow - e.Missing
		isLead := p.Since.Equal(lead.Since) && p.Kind == lead.Kind && p.Cause == lead.Cause
		if isLead && len(r.Parts) > 1 {
			e.Title = p.MakeTitle()
		}
		r.Episodes = append(r.Episodes, e)
		if p.Until.IsZero() && alerting.Worse(e.Severity, present) {
			present = e.Severity
		}
	}
	r.Marked = r.markedOf(cmp.Or(present, r.Severity))
	r.Severity = cmp.Or(present, r.Severity)
}
