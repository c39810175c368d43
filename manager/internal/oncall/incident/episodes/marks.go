package episodes

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file lets the marks of vital and optional endpoints decide the severity of an episode. What the episode has done
// at each endpoint is kept apart from that, so that a later mark can be tried on it.

// An impact is what the counts show of an episode at one endpoint.
type impact struct {
	isSustained bool
	// incomplete counts the responses that lack a part, and others all further harm.
	incomplete, others float64
	// lacks has the backends of those parts, as far as they are known.
	lacks []binnacle.BackendID
}

// isOnlyIncomplete allows for the few failures that every endpoint has.
func (i impact) isOnlyIncomplete() bool {
	const strays, strayShare = 2, 0.01

	return i.incomplete > i.others && i.others <= max(strays, strayShare*i.incomplete)
}

// impacts returns those at the endpoints of some figures within a period.
func (v view) impacts(got *figures, during failures.Period) map[api.IncidentEndpoint]impact {
	all := make(map[api.IncidentEndpoint]impact, len(got.atEndpoints))
	for at := range got.atEndpoints {
		all[at] = impact{isSustained: v.isSustained(during, at, leastSustained(got.usual))}
	}
	v.each(during, func(at api.IncidentEndpoint, cell failures.Cell) {
		i, isHarmed := all[at]
		switch {
		case !isHarmed:
			return
		case cell.Kind != api.HarmIncomplete:
			i.others += cell.N
		default:
			i.incomplete += cell.N
			if cell.Backend != "" && !slices.Contains(i.lacks, cell.Backend) {
				i.lacks = append(i.lacks, cell.Backend)
			}
		}
		all[at] = i
	})
	return all
}

// leastSustained returns the share from which harm is sustained. It is higher where that much is usual.
func leastSustained(usual float64) float64 {
	return max(importance.VitalShare, min(2*usual, usual+importance.VitalShare))
}

// isSustained reports whether an endpoint has had a share of harm between two steps with harm that are far enough apart.
func (v view) isSustained(during failures.Period, at api.IncidentEndpoint, share float64) bool {
	// One or two requests have no share.
	const leastHarmed = 3 - harm.HalfRequest

	from, to := v.within(during)
	// sums[i] has the steps before from+i, and harmed the indexes of those with harm.
	sums := make([]harm.Ratio, 1, to-from+1)
	var harmed []int
	var farEnough int
	for i := range to - from {
		step := v.ratio(from+i, at)
		sums = append(sums, sums[i].Plus(step))
		if step.Harmed == 0 {
			continue
		}
		harmed = append(harmed, i)
		for farEnough < len(harmed) && v.edges[from+i+1].Sub(v.edges[from+harmed[farEnough]]) >= importance.VitalTime {
			farEnough++
		}
		if farEnough == 0 {
			continue
		}
		// Thin traffic can need all its time to have enough requests.
		for _, first := range []int{harmed[farEnough-1], harmed[0]} {
			if r := sums[i+1].Minus(sums[first]); r.Harmed >= leastHarmed && r.Harmed+harm.Tiny >= share*r.Requests {
				return true
			}
		}
	}
	return false
}

// expose brings the exposures of an episode up to date.
func (m *maker) expose(e *episode) {
	endpoints := e.harmedEndpoints()
	if len(endpoints) > 0 && len(e.endpoints) > 0 { // The requests to a removed route are counted without one.
		endpoints = slices.DeleteFunc(endpoints, func(at api.IncidentEndpoint) bool { return at.Route == "" && !e.endpoints.has(at) })
	}
	if len(endpoints) == 0 && len(e.exposures) > 0 { // as after a restart
		return
	}
	if len(endpoints) == 0 {
		endpoints = []api.IncidentEndpoint{{}}
	}
	known := make(map[[2]string]importance.Exposure, len(e.exposures))
	for _, x := range e.exposures {
		known[[2]string{x.Method, x.Route}] = x
	}
	found := e.foundImpacts()
	mayBeOfClients := slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return f.HarmsClients() })
	e.exposures = nil
	for _, at := range endpoints {
		x := known[[2]string{at.Method, at.Route}]
		x.Method, x.Route = at.Method, at.Route
		i, isCounted := e.figures.impacts[at]
		isKnown := isCounted && e.isMeasured
		if !isKnown {
			i, isKnown = found[at]
		}
		x.IsSustained = x.IsSustained || (i.isSustained && mayBeOfClients)
		switch {
		case m.awaitsCounts(e) && len(e.blamed) > 0:
			x.Lacks = e.blamed
		case isKnown && i.isOnlyIncomplete():
			x.Lacks = slices.Sorted(slices.Values(harm.Union(i.lacks, e.blamed)))
		case isKnown:
			x.Lacks = nil
		}
		e.exposures = append(e.exposures, x)
	}
	e.SetExposures(e.exposures)
}

// awaitsCounts reports whether the store is about to say which endpoints of a failing backend only lack its part.
// Findings do not tell that for each endpoint.
func (m *maker) awaitsCounts(e *episode) bool {
	const countedWithin = 15 * time.Second

	isOfCalls := slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return f.Symptom.OfCall() })
	return isOfCalls && e.isCountable() && !e.isMeasured && e.resumed.IsZero() && m.Now.Sub(e.detected) < countedWithin
}

// foundImpacts returns what the findings say, for the endpoints that the store does not count.
func (e *episode) foundImpacts() map[api.IncidentEndpoint]impact {
	all := map[api.IncidentEndpoint]impact{}
	for _, f := range e.findings {
		hasLasted := f.Until.Sub(f.Beginning.Since) >= importance.VitalTime && f.HarmsClients()
		least := leastSustained(f.Usual)
		if f.Rate > 0 { // Its Usual is no share.
			least = importance.VitalShare
		}
		for _, h := range f.Endpoints {
			i := all[h.Endpoint()]
			i.isSustained = i.isSustained || (hasLasted && h.Share() >= least)
			requests := max(h.Harmed*f.Until.Sub(f.Beginning.Since).Seconds(), 1)
			if f.Symptom.Class == harm.Incomplete {
				i.incomplete += requests
			} else {
				i.others += requests
			}
			all[h.Endpoint()] = i
		}
	}
	return all
}

// withMarks returns the severity of an episode that would have some without marks, and what the marks have done.
// It does not fall, because that would resolve its alert. The effect then says that it is lowered.
func (m *maker) withMarks(in *Incident, e *episode, without api.Severity) (api.Severity, api.MarkEffect) {
	m.expose(e)
	effect := m.Marks.Judge(in.Group, e.exposures)
	effect.Without = without
	// Later rounds of one tick know more than its first, and nobody has heard of that.
	hasPaged := e.Severity == api.Critical && !e.raised.Equal(m.Now)
	isPartlyKnown := len(e.exposures) < e.EndpointCount && e.Marked.Level != api.MarkOptional
	hasBurned := len(in.Objectives) > 0
	e.isOptional = effect.Level == api.MarkOptional && !hasBurned && !(hasPaged && isPartlyKnown)
	switch {
	case e.isOptional && hasPaged:
		effect.Lowered = true
		return api.Critical, effect
	case e.isOptional && without == api.Critical:
		return api.Warning, effect
	case without == api.Critical:
		return api.Critical, api.MarkEffect{}
	case effect.Level == api.MarkVital:
		return api.Critical, effect
	case hasPaged: // A mark has raised it, and is gone.
		return api.Critical, e.Marked
	}
	return api.Warning, api.MarkEffect{}
}

// nearsVital reports whether harm at a vital endpoint will have lasted long enough, and been reported, before a new
// warning must go out.
func (m *maker) nearsVital(in *Incident, e *episode) bool {
	isSustainedInTime := !e.Since.Add(importance.VitalTime + harm.ExportInterval).After(e.detected.Add(imminentWithin))
	isVital := func(x importance.Exposure) bool { return m.Marks.IsVital(in.Group, x.Method, x.Route) }
	harmsClients := slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return f.HarmsClients() })
	isEnough := e.figures.Share >= leastSustained(e.figures.usual) && !e.figures.MayHaveEnded()
	return isSustainedInTime && isEnough && harmsClients && slices.ContainsFunc(e.exposures, isVital)
}

// setMarked notes what marks have done to an episode. People hear of it again if it is no longer lowered.
func (e *episode) setMarked(effect api.MarkEffect) {
	if effect == e.Marked {
		return
	}
	e.isNews = e.isNews || (e.Marked.Lowered && !effect.Lowered)
	e.Marked = effect
	e.Summarize()
	if e.worst.Severity == e.Severity {
		e.worst.Marked = effect
		e.worst.Summarize()
	}
}

// hasMark reports whether a mark has set the severity of an episode that lasts.
func (in *Incident) hasMark() bool {
	return slices.ContainsFunc(in.episodes, func(e *episode) bool { return e.lasts() && e.Marked.Level != "" })
}

// IsLowered reports whether only a mark keeps an incident from being critical, although its alert is.
func (in *Incident) IsLowered() bool {
	var isLowered bool
	for _, e := range in.episodes {
		if e.Severity == api.Critical && !e.Marked.Lowered && e.lasts() == in.Until.IsZero() {
			return false
		}
		isLowered = isLowered || e.Marked.Lowered
	}
	return isLowered
}
