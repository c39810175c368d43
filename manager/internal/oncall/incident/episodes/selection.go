package episodes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
)

// This file describes the requests that an episode has counted, so that a search of traces finds just those.

// maxSelected bounds the endpoints or the backends of a selection, because its record must stay small.
const maxSelected = 50

// A likeness is what the requests of one selection have in common.
type likeness struct {
	kind api.HarmKind
	// limit is that of slow requests.
	limit float64
	// isUnrouted says that they have matched no endpoint, as those of a removed route.
	isUnrouted bool
}

// A gathering collects the cells of one selection.
type gathering struct {
	failures.Period
	endpoints map[api.IncidentEndpoint]bool
	// keys has only their statuses, reasons and backends.
	keys map[tally.Key]bool
}

// selections describes the cells that the figures of an episode add up. during is the time of all its harm.
func (v view) selections(e *episode, got *figures, during failures.Period) (all []harmfilter.Selection) {
	gathered := map[likeness]*gathering{}
	for i, to := v.within(during); i < to; i++ {
		step := failures.Period{Since: v.edges[i], Until: v.edges[i+1]}
		for at, cells := range v.cells[i] {
			for _, cell := range cells {
				isStray := cell.Kind == v.kind && got.Harmed > 0 && !step.Overlaps(got.Period)
				if cell.N == 0 || got.atEndpoints[at] == 0 || isStray || !harmfilter.IsTraced(cell.Kind) {
					continue
				}
				like := likeness{kind: cell.Kind, isUnrouted: at.Route == ""}
				if cell.Kind == api.HarmSlow {
					like.limit = e.limitAt(at)
				}
				if gathered[like] == nil {
					gathered[like] = &gathering{step, map[api.IncidentEndpoint]bool{}, map[tally.Key]bool{}}
				}
				gathered[like].add(step, at, cell)
			}
		}
	}
	for like, g := range gathered {
		p := v.widened(g, like.kind, got.margin())
		filters := e.confinement().narrow(g.filters(like))
		all = append(all, harmfilter.Selection{Kind: like.kind, Since: p.Since.UTC(), Until: p.Until.UTC(), Filters: filters, SlowerThan: like.limit})
	}
	slices.SortFunc(all, func(a, b harmfilter.Selection) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.SlowerThan, b.SlowerThan), cmp.Compare(a.Filters, b.Filters))
	})
	return all
}

func (g *gathering) add(step failures.Period, at api.IncidentEndpoint, cell failures.Cell) {
	g.Until = step.Until
	g.endpoints[at] = true
	key := tally.Key{Status: cell.Status, Reason: cell.Reason, Backend: cell.Backend}
	if cell.Derived && cell.Reason != reason.NoRoute { // Spans can know a better reason than the one that was inferred.
		key.Reason = ""
	}
	g.keys[key] = true
}

// filters returns those that all cells meet. Backends take the place of too many endpoints.
func (g *gathering) filters(like likeness) (f api.Filters) {
	var routes, statuses, reasons, backends []string
	for at := range g.endpoints {
		routes = append(routes, filter.Endpoint{Method: at.Method, Route: at.Route}.String())
	}
	for key := range maps.Keys(g.keys) {
		statuses = append(statuses, statusText(key.Status))
		reasons = append(reasons, string(key.Reason))
		backends = append(backends, string(key.Backend))
	}
	add := func(parameter string, values []string) {
		slices.Sort(values)
		values = slices.Compact(values)
		if values[0] != "" && len(values) <= maxSelected { // An empty value stands for any.
			f = f.With(parameter, values...)
		}
	}
	switch {
	case like.isUnrouted:
	case len(routes) > maxSelected:
		add(filter.Backend, backends)
	default:
		add(filter.Route, routes)
	}
	add(filter.StatusCode, statuses)
	add(filter.Reason, reasons)
	return f
}

func statusText(status int) string {
	if status == 0 {
		return ""
	}
	return strconv.Itoa(status)
}

// narrow adds the nodes and the revision to some filters.
func (c confinement) narrow(f api.Filters) api.Filters {
	for _, id := range c.nodes {
		f = f.With(filter.Node, string(id))
	}
	if c.revision != 0 {
		f = f.With(filter.Revision, c.revision.String())
	}
	return f
}

// margin returns how far from its step a request can have ended. Nodes close their counts with each step, whereas the
// store spreads the requests of other exports over their intervals.
func (got *figures) margin() time.Duration {
	const blurOfNodes = 2 * tally.Step

	if got.blur <= blurOfNodes && !got.isInexact {
		return 0
	}
	return got.blur / 2
}

// widened adds a margin to the time of some cells, but not at an end where that would add usual requests.
func (v view) widened(g *gathering, kind api.HarmKind, margin time.Duration) failures.Period {
	hasLookAlikes := func(p failures.Period) bool {
		for i, to := v.within(p); i < to && p.Until.After(v.edges[0]); i++ {
			for at, counts := range v.steps[i].Traffic {
				if g.endpoints[at] && slices.ContainsFunc(counts.Harmed, func(c failures.Cell) bool { return c.Kind == kind }) {
					return true
				}
			}
		}
		return false
	}
	p := g.Period
	if !hasLookAlikes(failures.Period{Since: g.Since.Add(-margin), Until: g.Since}) {
		p.Since = g.Since.Add(-margin)
	}
	if !hasLookAlikes(failures.Period{Since: g.Until, Until: g.Until.Add(margin)}) {
		p.Until = g.Until.Add(margin)
	}
	return p
}
