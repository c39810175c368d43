package episodes

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// Backends that fail in one way can be one finding, and so one episode. This file makes a strand of those that show
// after its message, so that they are told, and of those that recover before the others, so that each has its own end.

// A program has some backends and the endpoints that they fail. It shares none of those with another.
type program struct {
	backends  []binnacle.BackendID
	endpoints []api.IncidentEndpoint
}

// programs returns those whose requests have been harmed in a period.
func (v view) programs(during failures.Period) (all []program) {
	blamed := map[api.IncidentEndpoint][]binnacle.BackendID{}
	v.each(during, func(at api.IncidentEndpoint, cell failures.Cell) {
		if cell.Backend != "" {
			blamed[at] = harm.Union(blamed[at], []binnacle.BackendID{cell.Backend})
		}
	})
	for _, at := range slices.SortedFunc(maps.Keys(blamed), compareEndpoints) {
		next := program{blamed[at], []api.IncidentEndpoint{at}}
		all = slices.DeleteFunc(all, func(p program) bool {
			isSame := slices.ContainsFunc(p.backends, func(b binnacle.BackendID) bool { return slices.Contains(blamed[at], b) })
			if isSame {
				next = next.plus(p)
			}
			return isSame
		})
		all = append(all, next)
	}
	return all
}

func (p program) plus(o program) program {
	return program{harm.Union(p.backends, o.backends), harm.Union(p.endpoints, o.endpoints)}
}

// findPartings looks for the programs of an episode that are untold, and for those that have recovered.
func (v view) findPartings(e *episode, got *figures) {
	// A wide finding of 4xx can name an endpoint that always has some, which would never recover.
	mayBeUsual := slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom.Class.MayBeStrangers() })
	if len(e.blamed) < 2 || got.Harmed == 0 || got.isInexact || mayBeUsual {
		return
	}
	during := failures.Period{Since: timerange.Later(got.Since, e.Returned), Until: v.edges[len(v.edges)-1]}
	programs := slices.DeleteFunc(v.programs(during), func(p program) bool { return !slices.ContainsFunc(p.endpoints, e.endpoints.has) })
	if len(programs) >= 2 {
		got.untold = v.findUntold(e, programs, during, got.blur)
		got.recovered = v.findRecovered(programs, during, got)
	}
}

// findUntold returns the programs that have failed from the start of an episode on, beside those that people have
// heard of. One that has begun later is a spread.
func (v view) findUntold(e *episode, programs []program, during failures.Period, blur time.Duration) (untold program) {
	isTold := func(p program) bool {
		return slices.ContainsFunc(p.backends, func(b binnacle.BackendID) bool { return slices.Contains(e.told, b) })
	}
	if !slices.ContainsFunc(programs, isTold) || len(e.Nodes) > 0 {
		return untold
	}
	first := failures.Period{Since: during.Since, Until: during.Since.Add(harm.Together + blur/2)}
	for _, p := range programs {
		var atFirst, later harm.Ratio
		for _, at := range p.endpoints {
			atFirst = atFirst.Plus(v.ratioIn(first, at))
			later = later.Plus(v.ratioIn(failures.Period{Since: first.Until, Until: during.Until}, at))
		}
		if hasBegunWithIt := atFirst.Harmed > 0 || later.Share() >= harm.AllShare; hasBegunWithIt && !isTold(p) {
			untold = untold.plus(p)
		}
	}
	return untold
}

// isWide reports whether people have heard of so many backends that a further one is no news.
func (in *Incident) isWide() bool {
	var told []binnacle.BackendID
	for _, e := range in.episodes {
		told = harm.Union(told, e.told)
	}
	return len(told) > harm.MaxSeparate
}

// findRecovered returns the programs that were the first to recover, if another has gone on for long.
func (v view) findRecovered(programs []program, during failures.Period, got *figures) (first program) {
	const spared = 10

	from, to := v.within(during)
	ends := make([]time.Time, len(programs))
	earliest := during.Until
	for n, p := range programs {
		backward := make([]harm.Ratio, to-from)
		for i := range backward {
			for _, at := range p.endpoints {
				backward[i] = backward[i].Plus(v.ratio(to-1-i, at))
			}
		}
		if i, _ := riseIn(backward, spared, harm.AlarmEvidence); i > 0 {
			ends[n] = v.edges[to-i]
			earliest = timerange.Earlier(earliest, ends[n])
		}
	}
	if got.Until.Sub(earliest) < max(failures.LastingChange, got.blur) {
		return first
	}
	for n, p := range programs {
		if !ends[n].IsZero() && ends[n].Sub(earliest) <= got.blur/2 {
			first = first.plus(p)
		}
	}
	return first
}

// part gives the endpoints of a program to a strand of its own, which has the start of their episode. If they have
// recovered, the next count ends it.
func (m *maker) part(in *Incident, e *episode, p program) *episode {
	in.noteJoined()
	next := m.successor(in, e, e.Since)
	next.Strand = history.KeyPrefix + string(e.Kind) + "/backend/" + string(slices.Min(p.backends))
	next.isNews, next.lookUp, next.began = false, harm.Beginning{}, e.began
	next.floor, next.detected = e.floor, e.detected
	next.Severity, next.Marked, next.exposures = e.Severity, e.Marked, e.exposures
	next.Returns, next.Returned, next.Pauses = e.Returns, e.Returned, e.Pauses
	next.told = p.backends
	next.Origins, next.trail = e.Origins, e.trail
	next.setChange(e.change)
	m.move(in, e, next, p.endpoints)
	// What was worst was about both.
	for _, one := range []*episode{e, next} {
		one.worst, one.former, one.worded = history.Record{}, nil, time.Time{}
	}
	return next
}

// partUntold is part for a program that people are yet to hear of. It is not as severe as the others before it shows that.
func (m *maker) partUntold(in *Incident, e *episode, p program) {
	next := m.part(in, e, p)
	next.Severity, next.Marked, next.exposures = "", api.MarkEffect{}, nil
	next.Origins, next.trail = nil, trail{}
	next.isNews, next.detected, next.Joined = true, m.Now, m.Now.UTC()
	m.describe(in, next)
}
