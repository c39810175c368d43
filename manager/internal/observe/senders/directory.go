package senders

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file lists which services and environments count in which group.

type memberKey struct {
	deployment
	group binnacle.Group
}

// members has the time at which each member last reported.
type members map[memberKey]time.Time

func (m members) note(d deployment, group binnacle.Group, last time.Time) {
	key := memberKey{d, group}
	if known, isKnown := m[key]; !isKnown || last.After(known) {
		m[key] = last
	}
}

// Directory returns the services and environments of all gateways, in order. s may be nil.
func (s *Service) Directory() services.Directory {
	if s == nil {
		return nil
	}
	nodes := s.o.Nodes()
	aliases := s.nodeAliases()
	s.mu.Lock()
	defer s.mu.Unlock()
	all := members{}
	s.noteUnmanagedLocked(all)
	s.noteNodesLocked(all, nodes)

	former := s.formerGroupsLocked(all)
	ofNodes := map[binnacle.Group]bool{}
	for _, n := range nodes {
		ofNodes[n.Group] = true
	}
	var d services.Directory
	for key, last := range all {
		m := services.Member{Service: key.Service, Environment: key.Environment, Group: key.group, Alias: aliases[key.group]}
		m.IsGone = time.Since(last) > makesRoomAfter
		m.IsEphemeral = s.o.Grouping.isEphemeral(key.Environment)
		m.HasNodes = ofNodes[key.group]
		m.IsDeclared = !m.HasNodes && s.groupLocked(key.Service) != ""
		if !m.HasNodes {
			m.Qualified = s.qualifiedName(key.deployment)
		}
		if !m.HasNodes && !m.IsDeclared {
			succession := s.groups.successionOf(key.deployment)
			m.IsRenamed = succession.RenamedTo != nil
			m.PartedInto = succession.PartedInto
			m.Former = former[key.deployment]
		}
		if m.IsDeclared {
			m.Former = s.formerDeclaredLocked(key.deployment)
		}
		d = append(d, m)
	}
	slices.SortFunc(d, func(a, b services.Member) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Environment, b.Environment), cmp.Compare(a.Group, b.Group))
	})
	return d
}

// formerGroupsLocked returns the groups in which each deployment has counted before or during its renames. It leaves
// out those in which others count.
func (s *Service) formerGroupsLocked(all members) map[deployment][]binnacle.Group {
	isInUse := map[binnacle.Group]bool{}
	for key := range all {
		isInUse[key.group] = isInUse[key.group] || s.groups.heirOf(key.deployment) == key.deployment
	}
	former := map[deployment][]binnacle.Group{}
	for key := range all {
		heir := s.groups.heirOf(key.deployment)
		group := key.group
		if heir == key.deployment && group == "" { // It has had a group of its own until it inherited this one.
			group = binnacle.Group(key.groupName())
		}
		if !isInUse[group] && !slices.Contains(former[heir], group) {
			former[heir] = append(former[heir], group)
			slices.Sort(former[heir])
		}
	}
	return former
}

func (s *Service) noteUnmanagedLocked(all members) {
	for d, known := range s.groups.seen {
		if s.groupLocked(d.Service) == "" {
			all.note(d, s.derivedGroupLocked(d), known.last)
		}
	}
	for _, src := range s.sources {
		if group, isGateway := s.groupOfLocked(src); isGateway && !src.isManaged() && !src.predatesGroups {
			all.note(src.deployment, group, src.heard)
		}
	}
	for id, one := range s.others {
		for _, environment := range one.settledEnvironments() {
			_, group := s.roleLocked(id, one)
			all.note(deployment{id.service, environment}, group, one.last)
		}
	}
	for service := range s.declarations.All() {
		e := s.environmentsLocked(service)
		if e == nil || e.holder == nil {
			all.note(deployment{Service: service}, s.groupLocked(service), time.Time{})
			continue
		}
		for _, name := range e.names() {
			d := deployment{service, name}
			all.note(d, s.declaredGroupLocked(d), e.seen[name])
		}
	}
}

// noteNodesLocked adds the groups of nodes, which are their services too.
func (s *Service) noteNodesLocked(all members, nodes []api.Node) {
	hasReported := map[binnacle.Group]bool{}
	note := func(group binnacle.Group, environment string, last time.Time) {
		all.note(deployment{string(group), environment}, group, last)
		hasReported[group] = true
	}
	for _, src := range s.sources {
		for _, g := range src.Gateways {
			if src.isManaged() {
				note(src.Group, g.Environment, g.heard)
			}
		}
	}
	for _, n := range nodes { // A source follows only some nodes of a large group.
		if one := s.nodes[senderID{instance: n.ID}]; one != nil && one.nodeEnvironment != "" {
			note(n.Group, one.nodeEnvironment, one.last)
		}
	}
	for _, n := range nodes {
		if !hasReported[n.Group] {
			note(n.Group, "", time.Now())
		}
	}
}

// noteNodeEnvironment takes the environment from the metrics of a node's worker.
func (one *sender) noteNodeEnvironment(attrs wire.Attrs, signal string) {
	if service, _ := attrs.Get("service.name"); signal == metrics && service.View() != binnacle.ServiceAgent {
		one.nodeEnvironment = meaning.Text(attrs, dialect.EnvironmentAttributes...)
	}
}

// nodeAliases returns the service.name of each group whose nodes agree on one of their own.
func (s *Service) nodeAliases() map[binnacle.Group]string {
	aliases := map[binnacle.Group]string{}
	for _, g := range s.allServices() {
		if g.Group == "" || time.Since(g.Seen) > makesRoomAfter {
			continue
		}
		if _, hasOther := aliases[g.Group]; hasOther {
			g.Name = ""
		}
		aliases[g.Group] = g.Name
	}
	maps.DeleteFunc(aliases, func(_ binnacle.Group, name string) bool { return name == binnacle.ServiceGateway })
	return aliases
}
