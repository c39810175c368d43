package history

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
)

// MakeCard returns what all views show of a record with its episodes. It names no consumer.
func (r *Record) MakeCard() api.IncidentCard {
	card := api.IncidentCard{State: r.state(), Worst: r.Severity, Start: r.Start(), Cause: r.Cause, Harm: r.makeHarm()}
	card.Paused, card.Returned = r.paused().Seconds(), r.lastReturn()
	card.Programs = r.programCheck()
	card.Times = api.CertaintyOf(r.OfTraffic(), false)
	if where := strings.TrimPrefix(r.Wording.Where, ", "); where != "" {
		card.Cause = where + ": " + r.Cause
	}
	if text := api.OriginSentence(r.Origins); text != "" {
		card.Findings = brief.Words(" " + text)
	}
	if note := brief.Line(r.Brief, api.BriefNote); note != nil && r.OfTraffic() {
		card.Findings = slices.Concat(card.Findings, brief.Words(" "), note, brief.Words("."))
	}
	if r.Marked.Lowered {
		card.Worst = api.Critical
	}
	for _, p := range ranked(r.Parts) {
		if alerting.Worse(p.Severity, card.Worst) {
			card.Worst = p.Severity
			card.Earlier = "Earlier, it was " + string(p.Severity) + ": " + p.MakeTitle() + "."
		}
	}
	return card
}

func (r *Record) state() api.IncidentState {
	switch {
	case r.Until.IsZero():
		return api.IncidentOngoing
	case r.Ending != "" || !r.UsualSince.IsZero():
		return api.IncidentClosed
	}
	return api.IncidentEnded
}

func (r *Record) makeHarm() api.IncidentHarm {
	h := api.IncidentHarm{Counts: r.linkedCounts(r.Counts, 0), Requests: r.HarmedRequests(), Sentence: r.Harm()}
	if all := r.linkedCount("", 0); all.Link != "" {
		h.All = &all
	}
	return h
}
