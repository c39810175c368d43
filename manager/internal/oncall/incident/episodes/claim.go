package episodes

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// This file gives each harmed request of a group to at most one episode. All counts are sums of what it has given.

// A claim has the harmed requests that an episode has got.
type claim struct {
	*episode
	// reach is the time in which it can have any.
	reach failures.Period
	// cells has them by step and endpoint.
	cells []map[api.IncidentEndpoint][]failures.Cell
	// lost counts the requests of its time and its endpoints that have gone to others.
	lost float64
}

// The reasons for which an episode gets some requests. Each outweighs all later ones together.
const (
	isInItsTime = 1 << (6 - iota)
	isAtItsEndpoint
	hasItsKind
	hasItsSymptom
	hasItsBackend
	hasCause // A burn has none.
	mayHaveThem
)

// divide gives each cell of the counted traffic to the episode that has the best reasons. The earlier one wins a tie.
func (m *maker) divide(c *Counted, all []*episode) []*claim {
	claims := make([]*claim, len(all))
	for i, e := range all {
		bounds := e.search(c.Edges[len(c.Edges)-1], m.LastLate).Bounds
		bounds.Since = timerange.Later(bounds.Since, e.Since.Add(-e.look()))
		claims[i] = &claim{episode: e, reach: bounds, cells: make([]map[api.IncidentEndpoint][]failures.Cell, len(c.Steps))}
	}
	for i, sample := range c.Steps {
		step := failures.Period{Since: c.Edges[i], Until: c.Edges[i+1]}
		near := slices.DeleteFunc(slices.Clone(claims), func(cl *claim) bool { return !cl.reach.Overlaps(step) })
		for at, counts := range sample.Traffic {
			for _, cell := range cellsOf(counts) {
				give(near, i, step, at, cell, counts)
			}
		}
	}
	return claims
}

// cellsOf returns the harmed requests of an endpoint. The last cell stands for the slow ones, whose number depends on
// the limit of the episode that gets it.
func cellsOf(counts *failures.Counts) []failures.Cell {
	if len(counts.Durations) == 0 {
		return counts.Harmed
	}
	return append(slices.Clip(counts.Harmed), failures.Cell{Kind: api.HarmSlow})
}

func give(near []*claim, i int, step failures.Period, at api.IncidentEndpoint, cell failures.Cell, counts *failures.Counts) {
	var winner *claim
	var best int
	for _, cl := range near {
		if reasons := cl.reasonsFor(step, at, cell); reasons > best {
			winner, best = cl, reasons
		}
	}
	if winner == nil {
		return
	}
	if cell.Kind == api.HarmSlow {
		cell.N = slowAmong(counts, winner.limitAt(at))
	}
	if cell.N == 0 {
		return
	}
	if winner.cells[i] == nil {
		winner.cells[i] = map[api.IncidentEndpoint][]failures.Cell{}
	}
	winner.cells[i][at] = append(winner.cells[i][at], cell)
	for _, cl := range near {
		if cl != winner && cl.reasonsFor(step, at, cell) >= isInItsTime|isAtItsEndpoint {
			cl.lost += cell.N
		}
	}
}

// reasonsFor returns those of an episode to get some requests of a step, or 0.
func (e *episode) reasonsFor(step failures.Period, at api.IncidentEndpoint, cell failures.Cell) int {
	reasons := e.fit(at, cell)
	isNamed := e.endpoints.has(at) || e.isEverywhere()
	isAlike := reasons&hasItsSymptom != 0 && (reasons&hasItsKind != 0 || cell.Kind == api.HarmIncomplete)
	isSuspected := e.suspects.has(at) && isAlike && (reasons&hasItsBackend != 0 || cell.Backend == "")
	switch {
	case reasons == 0 || (!isNamed && !isSuspected):
		return 0
	case e.Kind == api.IncidentBurn:
		return mayHaveThem
	case isNamed:
		reasons |= isAtItsEndpoint
	}
	isInPause := slices.ContainsFunc(e.Pauses, func(p history.Pause) bool { return !step.Since.Before(p.Since) && !step.Until.After(p.Until) })
	if step.Overlaps(failures.Period{Since: e.Since, Until: cmp.Or(e.Until, step.Until)}) && !isInPause {
		reasons |= isInItsTime
	}
	return reasons | hasCause
}

// fit returns the reasons that do not depend on place and time. An episode of failures can have those of any cause,
// because a host is only one.
func (e *episode) fit(at api.IncidentEndpoint, cell failures.Cell) (reasons int) {
	isOwnBackend := len(e.blamed) == 0 || slices.Contains(e.blamed, cell.Backend)
	hasSymptom := slices.ContainsFunc(e.Scopes, func(s history.Scope) bool {
		if cell.Reason == "" {
			return api.HarmKind(s.Symptom.Class) == cell.Kind
		}
		return s.Symptom.Matches(cell.Status, cell.Reason)
	})
	leavesIncomplete := cell.Kind == api.HarmIncomplete && e.kind() == api.HarmFailed && len(e.blamed) > 0 && isOwnBackend
	isBad := e.Kind == api.IncidentBurn && (cell.Kind == api.HarmFailed || cell.Kind == api.HarmIncomplete)
	switch {
	case cell.Kind == api.HarmSlow && e.limitAt(at) == 0:
		return 0
	case hasSymptom, leavesIncomplete, isBad:
		reasons = hasItsSymptom
	case cell.Kind != api.HarmFailed || e.kind() != api.HarmFailed:
		return 0
	}
	if cell.Kind == e.kind() {
		reasons |= hasItsKind
	}
	if isOwnBackend {
		reasons |= hasItsBackend
	}
	return reasons
}

// anyEndpoint has the limit of an episode that is at all endpoints.
var anyEndpoint = api.IncidentEndpoint{Route: "*"}

func (e *episode) limitAt(at api.IncidentEndpoint) float64 {
	return cmp.Or(e.endpoints[at], e.suspects[at], e.suspects[anyEndpoint])
}

// slowAmong counts the slow requests of an endpoint. The incomplete ones are taken to be the slowest.
func slowAmong(counts *failures.Counts, limit float64) float64 {
	slow := counts.Slower(limit)
	for _, cell := range counts.Harmed {
		if cell.Kind == api.HarmIncomplete {
			slow -= cell.N
		}
	}
	return max(0, slow)
}

// confine returns those of the cells of a claim that some nodes or a revision have, whose steps are given.
func (cl *claim) confine(steps []failures.Sample) []map[api.IncidentEndpoint][]failures.Cell {
	cells := make([]map[api.IncidentEndpoint][]failures.Cell, len(steps))
	for i, sample := range steps {
		cells[i] = map[api.IncidentEndpoint][]failures.Cell{}
		for at, counts := range sample.Traffic {
			for _, cell := range cellsOf(counts) {
				isOwn := slices.ContainsFunc(cl.cells[i][at], func(own failures.Cell) bool { return own.Key == cell.Key && own.Kind == cell.Kind })
				if isOwn && cell.Kind == api.HarmSlow {
					cell.N = slowAmong(counts, cl.limitAt(at))
				}
				if isOwn {
					cells[i][at] = append(cells[i][at], cell)
				}
			}
		}
	}
	return cells
}

// stepAt returns the index of the first step that ends after a time.
func stepAt(edges []time.Time, t time.Time) int {
	i, isEdge := slices.BinarySearchFunc(edges, t, time.Time.Compare)
	if !isEdge {
		i--
	}
	return min(max(i, 0), len(edges)-1)
}
