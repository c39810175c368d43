package episodes

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file says when people hear of a further episode, and of the end.

// imminentWithin is how long a warning may wait for its harm to become critical.
const imminentWithin = harm.BlockLength

// announce tells of the episodes that are news. In a critical incident, a warning waits in case it becomes critical.
// If the outage has ended by then, its all-clear tells of slow or missing requests too.
func (m *maker) announce(in *Incident) {
	isCritical := func(e *episode) bool { return e.Severity == api.Critical }
	hasOutage := slices.ContainsFunc(in.episodes, func(e *episode) bool { return isCritical(e) && e.lasts() })
	for _, e := range in.episodes {
		if e.isNews || e.detected.Equal(m.Now) || in.released.IsZero() || in.released.Equal(m.Now) {
			e.told = e.Backends
		}
		isAfterOutage := in.Severity == api.Critical && !isCritical(e)
		switch {
		case !e.isNews:
		case !e.lasts(), isAfterOutage && !hasOutage && e.Kind != api.IncidentFailing && in.AllClear.Before(e.Since):
			e.isNews = false
		case !isAfterOutage || m.Now.Sub(e.detected) >= imminentWithin:
			e.isNews = false
			e.Announced = m.Now.UTC()
		}
	}
}

// hasPagedFor reports whether another episode of the strand was critical in the same event.
func (in *Incident) hasPagedFor(e *episode) bool {
	return e.Announced.IsZero() && !e.isNews && slices.ContainsFunc(in.strand(e.Strand), func(o *episode) bool {
		return o != e && o.Severity == api.Critical && (o.Since.Sub(e.Since).Abs() <= harm.Together || e.change.IsSame(o.change))
	})
}

// hasHad reports whether an episode before the last has had the leading cause of another, and was as severe.
func (in *Incident) hasHad(e *episode) bool {
	return slices.ContainsFunc(in.episodes, func(o *episode) bool {
		return o != e && !o.Until.Equal(e.Since) && o.Cause == e.Cause && o.Severity == e.Severity && o.isAt(&e.findings[0])
	})
}

// noteDoubts sets IsImminent and CalmSince from the findings that last.
func (in *Incident) noteDoubts(now time.Time) {
	var isImminent bool
	for _, e := range in.episodes {
		isNear := (e.isImminent && e.lasts()) || slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return f.IsImminent })
		isImminent = isImminent || (isNear && !e.isOptional)
	}
	isYoung := now.Sub(in.episodes[0].detected) < imminentWithin
	in.IsImminent = isYoung && in.Severity == api.Warning && isImminent
	if in.released.IsZero() && !in.IsImminent {
		in.released = now
	}
	in.CalmSince = calmSince(in.episodes)
}

// calmSince returns the end of the last harm of some episodes, if later exports show all of them served without it.
func calmSince(episodes []*episode) (since time.Time) {
	for _, e := range episodes {
		for _, f := range e.findings {
			if f.CalmSince.IsZero() {
				return time.Time{}
			}
			since = timerange.Later(since, f.CalmSince)
		}
	}
	return since
}

// followAllClear notes an all-clear that is due before the next tick, whether or not a chat gets it. It also notes an
// outage that has returned after one.
func (m *maker) followAllClear(in *Incident) {
	shown := in.Record
	shown.SetEpisodes()
	in.IsHeld = !in.isExpired && m.isHeld(in, in.episodes)
	end, due := alerting.AllClearOf(&shown.Incident)
	if !in.IsHeld && !in.IsPast && end.After(in.AllClear) && m.isBeforeNextTick(due) {
		in.AllClear = m.Now.UTC()
	}
	isOutage := shown.Until.IsZero() && shown.Severity == api.Critical
	if isOutage && in.Relapsed.Before(in.AllClear) {
		in.Relapsed = timerange.Later(m.Now.UTC(), in.AllClear)
	}
	in.Worst.AllClear, in.Worst.Relapsed = in.AllClear, in.Relapsed
}

func (m *maker) isBeforeNextTick(t time.Time) bool {
	return t.Before(m.Now.Add(harm.Tick + harm.TickDelay))
}

// isHeld reports whether the all-clear for some episodes of an incident must wait, because their requests may still fail.
func (m *maker) isHeld(in *Incident, own []*episode) bool {
	return m.isContinued(in, own) || m.mayReturn(in, own)
}

// isContinued reports whether the endpoints of one of some episodes that has ended fail in another, of any incident,
// whose own all-clear is not due.
func (m *maker) isContinued(in *Incident, own []*episode) bool {
	for other, e := range m.all {
		isOver := !e.lasts() && (other == in || m.Now.Sub(e.Until) >= alerting.AllClearAfter(other.Returns))
		if other.Group != in.Group || e.Kind != api.IncidentFailing || isOver {
			continue
		}
		isSameHarm := func(ended *episode) bool {
			isAlike := e.kind() == api.HarmFailed || (e.kind() == ended.kind() && e.consumers() == ended.consumers())
			isEarlier := !ended.lasts() && (e.lasts() || e.Until.After(ended.Until))
			return isAlike && isEarlier && ended.Kind != api.IncidentNoTraffic && ended.sharesEndpoint(e)
		}
		if slices.ContainsFunc(own, isSameHarm) {
			return true
		}
	}
	return false
}

func (e *episode) sharesEndpoint(o *episode) bool {
	return slices.ContainsFunc(e.Endpoints, func(at api.IncidentEndpoint) bool { return o.endpoints.has(at) || slices.Contains(o.Endpoints, at) })
}

// mayReturn reports whether one of some episodes shows first signs of a return: the latest requests to its endpoints
// have failed, an export is overdue again, or its gateways keep crashing.
func (m *maker) mayReturn(in *Incident, own []*episode) bool {
	return slices.ContainsFunc(own, func(e *episode) bool {
		switch {
		case e.lasts():
			return false
		case e.Kind == api.IncidentNoTraffic && m.Looping[e.group(in)]: // They fall silent between their lives.
			return true
		case e.Ending != "":
			return false
		case in.IsUnreported():
			return slices.ContainsFunc(m.Gateways, func(g Gateways) bool { return g.Group == e.Group && g.IsOverdue })
		}
		return e.figures.goesOn && !e.recovered.IsZero() && !e.isFinal(m.Now)
	})
}

func (e *episode) group(in *Incident) binnacle.Group {
	if in.IsUnreported() {
		return e.Group
	}
	return in.Group
}

// HasNews reports whether the alert rules and the history should look at a state at once, and not at their next turn.
func (s *State) HasNews(before *State) bool {
	return slices.ContainsFunc(s.Incidents, func(in *Incident) bool {
		i := slices.IndexFunc(before.Incidents, func(old *Incident) bool { return old.Serial == in.Serial })
		if i < 0 {
			return true
		}
		old := before.Incidents[i]
		isReleased := (old.IsImminent && !in.IsImminent) || (!old.CalmSince.IsZero() && in.CalmSince.IsZero())
		hasReopened := !old.Until.IsZero() && in.Until.IsZero()
		isWorse := in.Severity != old.Severity || len(in.episodes) != len(old.episodes) || !in.Relapsed.Equal(old.Relapsed)
		for j := 0; !isWorse && j < len(in.episodes); j++ {
			isWorse = !in.episodes[j].Announced.Equal(old.episodes[j].Announced) || in.episodes[j].Severity != old.episodes[j].Severity ||
				in.episodes[j].Marked != old.episodes[j].Marked || !in.episodes[j].AllClear.Equal(old.episodes[j].AllClear)
		}
		return isReleased || hasReopened || isWorse || in.NewOrigins(&old.Record) != nil
	})
}
