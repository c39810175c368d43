package history

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// MakeCard returns what all views show of a record with its episodes. It names no consumer.
func (r *Record) MakeCard() api.IncidentCard {
	// The first sentence ends with the place and a colon, the cause, and a period.
	const causeAndPeriod = 2

	card := api.IncidentCard{State: r.state(), Worst: r.Severity, Cause: r.Cause, Harm: r.makeHarm()}
	card.Programs = r.programCheck()
	card.Times = api.CertaintyOf(r.OfTraffic(), false)
	at := slices.IndexFunc(r.Summary, func(p api.Phrase) bool { return strings.HasSuffix(p.Text, ": ") })
	if r.OfTraffic() && at >= 0 && at+causeAndPeriod < len(r.Summary) {
		card.Cause = strings.TrimLeft(r.Summary[at].Text, ",: ") + r.Summary[at+1].Text
		card.Findings = r.Summary[at+causeAndPeriod+1:]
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
