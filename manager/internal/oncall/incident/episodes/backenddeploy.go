package episodes

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backenddeploys"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// An episode names the deploy of a backend only as a coincidence in time. Unlike a change of the gateway, it moves no
// start and joins no episodes. It is looked up at each tick, because the origin and the deploy can both show late.

// deployedWithin is how long before some harm a deploy is named, and how long before the deploy that harm clears it.
const deployedWithin = time.Hour

// nameBackendDeploys ends the change of each episode with the latest deploy that coincides with it.
func (m *maker) nameBackendDeploys() {
	for in, e := range m.all {
		isOfRequests := e.Kind == api.IncidentFailing || e.Kind == api.IncidentSlow
		if in.IsPast || !isOfRequests {
			continue
		}
		found := m.backendDeployBefore(in.Group, e)
		e.Change, _ = alerting.CutBackendDeploy(e.Change, e.BackendDeploy)
		e.BackendDeploy = found.ID
		if found.ID != 0 {
			e.Change = slices.Concat(e.Change, alerting.BackendDeployPhrases(found))
		}
		e.noteChanged(e.change.At, found.Started)
	}
}

// noteChanged keeps the latest of some times of changes that lie in the first export of an episode.
func (e *episode) noteChanged(times ...time.Time) {
	before := e.Changed
	e.Changed = time.Time{}
	for _, t := range append(times, before) {
		isInFirstExport := t.After(e.Since) && t.Sub(e.Since) <= max(e.figures.blur, e.startSlack())
		if isInFirstExport && t.After(e.Changed) {
			e.Changed = t.UTC()
		}
	}
	if !e.Changed.Equal(before) {
		e.Summarize()
	}
}

// startSlack returns how much later than its start the first harm of an episode can be, at the end of that export.
func (e *episode) startSlack() time.Duration {
	return max((e.figures.blur-tally.Step)/2, harm.ExportInterval) + harm.Tick
}

// backendDeployBefore returns the zero value if there is none. A record that traces have not shown may be of a version
// that crashes at its start, or of one that never ran. So a real deploy shortly before the harm outweighs it.
func (m *maker) backendDeployBefore(g binnacle.Group, e *episode) (found api.BackendDeploy) {
	const outweighsWithin = 10 * time.Minute

	for _, d := range slices.Backward(m.BackendDeploys) {
		age := e.Since.Sub(d.Started)
		if age > deployedWithin || found.ID != 0 && age > outweighsWithin {
			break
		}
		surelyBefore := earliestOf(d).Add(-e.startSlack())
		mayHaveHarmed := d.Group == g && d.Traces != api.TracesMissing && !e.Since.Before(surelyBefore)
		switch {
		case !mayHaveHarmed || !m.isOwnDeploy(e, d) || m.hadSameHarm(g, e, surelyBefore):
		case d.Traces != api.TracesAwaited:
			return d
		case found.ID == 0:
			found = d
		}
	}
	return found
}

// hadSameHarm reports whether a group has had the harm of an episode in the hour before a time.
func (m *maker) hadSameHarm(g binnacle.Group, e *episode, before time.Time) bool {
	since := before.Add(-deployedWithin)
	isSame := func(p history.Record) bool {
		return p.Since.Before(before) && (p.Until.IsZero() || p.Until.After(since)) && e.isSameHarm(&p)
	}
	return slices.ContainsFunc(m.Earlier, func(r *history.Record) bool { return r.Group == g && slices.ContainsFunc(r.AllParts(), isSame) })
}

func earliestOf(d api.BackendDeploy) time.Time {
	if d.Earliest.IsZero() {
		return d.Started
	}
	return d.Earliest
}

// isOwnDeploy reports whether a deploy is of a backend that an episode blames, or of its origin.
func (m *maker) isOwnDeploy(e *episode, d api.BackendDeploy) bool {
	isBlamed := func(b binnacle.BackendID) bool {
		return backenddeploys.IsOf(d, b, e.Endpoints, m.Names.Backends.Of(d.Group))
	}
	isOrigin := func(o api.IncidentOrigin) bool {
		isEntry := len(o.Path) > 0 && o.Path[0] == d.Backend
		return isEntry || o.Service == d.Backend || o.Call == d.Backend
	}
	origins := slices.Concat(api.CertainOrigins(e.Origins), e.FormerOrigins)
	return slices.ContainsFunc(e.Backends, isBlamed) || slices.ContainsFunc(origins, isOrigin)
}

// isSameHarm reports whether another episode has had the same reason at one of its endpoints.
func (e *episode) isSameHarm(p *history.Record) bool {
	isHarmed := func(at api.IncidentEndpoint) bool { return slices.Contains(e.Endpoints, at) }
	isOfOtherBackend := len(p.Backends) > 0 && len(e.Backends) > 0 &&
		!slices.ContainsFunc(p.Backends, func(b binnacle.BackendID) bool { return slices.Contains(e.Backends, b) })
	return p.Wording.HarmKind(p.Kind) == e.kind() && p.Reason == e.Reason && !isOfOtherBackend && slices.ContainsFunc(p.Endpoints, isHarmed)
}
