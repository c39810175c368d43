package objectives

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A renamed service counts in a new group. This file gives that group the traffic of its former ones.

// namer returns a function that names the service of an objective, and the environments that the objective lacks.
// Those are the ones without such an objective to which its gateways have gone, or may have gone since they fell silent.
func (s *Service) namer() func(api.ObjectiveID, api.ObjectiveState) (service, lacks string) {
	d := s.o.Services()
	settings := s.settings.Present()
	return func(id api.ObjectiveID, state api.ObjectiveState) (service, lacks string) {
		var lacking services.Directory
		for _, own := range d.Of(id.Group) {
			for _, other := range d {
				_, isCovered := settings[keyOf(api.ObjectiveID{Group: other.Group, Name: id.Name})]
				isSibling := own.Environment == "" && other.Service == own.Service && other.Group != own.Group
				mayBeHeir := state == api.ObjectiveUnreported || slices.Contains(own.PartedInto, other.Environment)
				if isSibling && mayBeHeir && !isCovered && !other.IsGone && !other.IsRenamed {
					lacking = append(lacking, other)
				}
			}
		}
		return d.NameOf(id.Group), services.List(lacking.Strings())
	}
}

// An inheritedHistory shows the traffic of former groups as that of their heirs.
type inheritedHistory struct {
	tally.History
	heirs services.Heirs
}

func (h inheritedHistory) selecting(selects func(binnacle.Group, binnacle.NodeID) bool) func(binnacle.Group, binnacle.NodeID) bool {
	return func(g binnacle.Group, node binnacle.NodeID) bool { return selects(h.heirs.Of(g), node) }
}

// formerOf returns the former groups of a group, in order.
func (h inheritedHistory) formerOf(g binnacle.Group) []binnacle.Group {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.heirs)), func(former binnacle.Group) bool { return h.heirs[former] != g })
}

// Sum needs Selects and Sender.
func (h inheritedHistory) Sum(ctx context.Context, s tally.Selection) ([]tally.Sum, error) {
	sender := s.Sender
	s.Selects = h.selecting(s.Selects)
	s.Sender = func(k tally.Key, isNode bool) (tally.Key, bool) {
		k.Group = h.heirs.Of(k.Group)
		return sender(k, isNode)
	}
	return h.History.Sum(ctx, s)
}

func (h inheritedHistory) FirstExport(selects func(binnacle.Group, binnacle.NodeID) bool) time.Time {
	return h.History.FirstExport(h.selecting(selects))
}

func (h inheritedHistory) SeenSenders() iter.Seq[tally.Key] {
	return func(yield func(tally.Key) bool) {
		for k := range h.History.SeenSenders() {
			k.Group = h.heirs.Of(k.Group)
			if !yield(k) {
				return
			}
		}
	}
}

func (h inheritedHistory) Coverage(ctx context.Context, groups []binnacle.Group, since, until time.Time) (map[binnacle.Group]tally.Coverage, error) {
	var withFormer []binnacle.Group
	for _, g := range groups {
		withFormer = append(append(withFormer, h.formerOf(g)...), g)
	}
	own, err := h.History.Coverage(ctx, withFormer, since, until)
	all := map[binnacle.Group]tally.Coverage{}
	for _, g := range groups {
		all[g] = jointCoverage(own, append(h.formerOf(g), g))
	}
	return all, err
}

// jointCoverage returns the times in which any of some groups has exported.
func jointCoverage(of map[binnacle.Group]tally.Coverage, groups []binnacle.Group) (all tally.Coverage) {
	var spans [][2]time.Time
	for _, g := range groups {
		spans = append(spans, of[g].Spans...)
		all.IsEstimate = all.IsEstimate || of[g].IsEstimate
	}
	slices.SortFunc(spans, func(a, b [2]time.Time) int { return a[0].Compare(b[0]) })
	for _, span := range spans {
		if last := len(all.Spans) - 1; last >= 0 && !span[0].After(all.Spans[last][1]) {
			all.Spans[last][1] = timerange.Later(all.Spans[last][1], span[1])
		} else {
			all.Spans = append(all.Spans, span)
		}
	}
	return all
}
