package senders

import (
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
)

// Versions before 0.6.0 counted all undeclared gateways in the empty group, and rules and silences select
// that group. So if it had several deployments, they go on sharing it until an operator parts them.
// Those versions stored no environments. A second environment therefore shows only with its first export.

// ungroupedReturnWithin is how long after an upgrade a new gateway may be the replacement of an older one.
const ungroupedReturnWithin = 24 * time.Hour

// resumeEmptyGroupLocked finds the gateways that have shared the empty group. known are the senders in
// the store of traffic.
func (s *Service) resumeEmptyGroupLocked(known []activity.Sender) {
	g := &s.groups
	unnamed := g.unnamed()
	isUndecided := unnamed == nil || time.Since(unnamed.Upgraded) < ungroupedReturnWithin
	if s.o.Grouping.Single || !isUndecided {
		return
	}
	g.ungrouped = map[binnacle.NodeID]string{}
	services := map[string]bool{}
	note := func(id binnacle.NodeID, service string) {
		if s.groupLocked(service) == "" {
			g.ungrouped[id] = service
			services[service] = true
		}
	}
	for _, k := range known {
		if k.Gateway && k.Group == "" {
			note(k.ID, k.Service)
		}
	}
	if unnamed != nil {
		g.upgraded = unnamed.Upgraded
		return
	}
	for _, src := range s.sources {
		if src.Native && s.groupLocked(src.Service) == "" {
			src.predatesGroups = true
			for id := range src.Gateways {
				note(id, src.Service)
			}
		}
	}
	// From 0.6.0 on, each deployment is stored, even while Grouping.Single is set.
	if len(services) > 0 && len(g.seen) == 0 {
		g.upgraded = time.Now().UTC()
	}
	if len(services) > 1 {
		g.proposeForSeveral()
	}
}

// wasUngrouped reports whether a gateway has shared the empty group, or may replace one that has.
func (g *derivedGroups) wasUngrouped(d deployment, id binnacle.NodeID) bool {
	if _, isKnown := g.ungrouped[id]; isKnown {
		return true
	}
	if time.Since(g.upgraded) >= ungroupedReturnWithin {
		return false
	}
	for _, service := range g.ungrouped {
		if service == d.Service {
			return true
		}
	}
	return false
}

// proposeForSeveral decides on an empty group that several deployments have shared. They keep it after
// an upgrade, and part if an operator has removed Grouping.Single.
func (g *derivedGroups) proposeForSeveral() {
	g.propose(storedDeployment{deployment: nobody, Single: !g.upgraded.IsZero()})
}

// isSingleLocked reports whether all undeclared gateways are counted in the empty group.
func (s *Service) isSingleLocked() bool { return s.isSingle(s.groups.unnamed()) }

// isSingle is isSingleLocked for the record of the empty group, which may be nil.
func (s *Service) isSingle(unnamed *storedDeployment) bool {
	return s.o.Grouping.Single || unnamed != nil && unnamed.Single && !s.o.Grouping.Split
}

// HasLeftEmptyGroup reports whether the deployments that shared the empty group have parted, so that no
// gateway is counted there. s may be nil.
func (s *Service) HasLeftEmptyGroup() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	unnamed := s.groups.unnamed()
	return unnamed != nil && unnamed.deployment == nobody && !s.isSingleLocked()
}

// sharedGroupTroubles returns a line while several deployments share the empty group because of an upgrade.
func (s *Service) sharedGroupTroubles([]api.Node) []api.Trouble {
	const mostNames = 5

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.o.Grouping.Single || !s.isSingleLocked() {
		return nil
	}
	var names []string
	for d, known := range s.groups.seen {
		if s.groupLocked(d.Service) == "" && time.Since(known.last) <= makesRoomAfter {
			names = append(names, known.name)
		}
	}
	if len(names) < 2 {
		return nil
	}
	slices.Sort(names)
	if len(names) > mostNames {
		names = append(names[:mostNames], fmt.Sprint(len(names)-mostNames, " more"))
	}
	return []api.Trouble{{
		Key: "senders/shared-group", Severity: api.Info, Link: "/senders", Subject: "The services " + words.And(names),
		Text: `are counted together, as before the upgrade, so an outage of one can go unseen; to part them, adapt the rules and silences that select group="", and start the managers with --split-unmanaged-group`,
	}}
}
