package senders

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// Gateways in two namespaces can have one name in one environment. The first keeps that name and its group, and the
// rest of this package knows a later one only by its qualified name.

const holdersPrefix = "gateway-holders/"

// NameOf returns what the gateways of a service are called.
func (s *Service) NameOf(of identity.Service) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nameOfSpansLocked(of, "")
}

// nameOfSpansLocked returns what the service of some spans is called. Before version 2.12, KrakenD gives a namespace
// only to its spans, so those belong to the holder if the metrics of their instance do. That may be "" for any.
func (s *Service) nameOfSpansLocked(of identity.Service, instance binnacle.NodeID) string {
	c, isClaimed := s.holders.Find(of.Environment, of.Name)
	if !isClaimed || c.Holds(of) {
		return of.Name
	}
	one := s.others[senderID{instance, of.Name}]
	isOfHolder := instance == "" || one != nil && !one.signals[metrics].IsZero()
	if c.Holder.Namespace == "" && isOfHolder && !slices.Contains(c.Later, of) {
		return of.Name
	}
	return c.NameOf(of)
}

// identityOf returns the service behind the name of some gateways.
func (s *Service) identityOf(d deployment) identity.Service {
	if c, isClaimed := s.holders.Find(d.Environment, d.Service); isClaimed {
		return c.Holder
	}
	of, isQualified := s.holders.Qualified(d.Service)
	if !isQualified {
		of.Name = d.Service
	}
	of.Environment = d.Environment
	return of
}

// qualifiedName returns a name such as "live/shop" for the gateways of a service, or "" if they have no namespace
// and need none.
func (s *Service) qualifiedName(d deployment) string {
	of := s.identityOf(d)
	c, _ := s.holders.Find(of.Environment, of.Name)
	if of.Namespace == "" && len(c.Later) == 0 {
		return ""
	}
	return of.Qualified()
}

// statedName returns the service.name of gateways.
func (s *Service) statedName(service string) string {
	if of, isQualified := s.holders.Qualified(service); isQualified {
		return of.Name
	}
	return service
}

// namesakeGroupLocked returns the group of a later namesake of a declared service, or "". It has the same position.
func (s *Service) namesakeGroupLocked(d deployment) binnacle.Group {
	declared := s.declarations.All()[s.statedName(d.Service)]
	if declared.Group == "" {
		return ""
	}
	group := binnacle.Group(d.groupName())
	for s.groups.ofNodes[group] || s.isDeclaredGroup(group) {
		group += "-declared"
	}
	if s.isProxyLocked(declared) {
		return dialect.ProxyPrefix + group
	}
	return group
}

// withNamesakesLocked adds to some groups those of the namesakes of declared services. It gives all their stated
// names, and a namespace to each that does not hold its name.
func (s *Service) withNamesakesLocked(list []api.Declaration) []api.Declaration {
	for _, src := range s.sources {
		_, isDeclared := s.declarations.All()[src.Service]
		if group := s.namesakeGroupLocked(src.deployment); group != "" && !isDeclared && !src.isManaged() {
			list = append(list, api.Declaration{Service: src.Service, Environment: src.Environment, Group: group, Position: api.PositionDerived})
		}
	}
	for i, d := range list {
		if of, isQualified := s.holders.Qualified(d.Service); isQualified {
			list[i].Service = of.Name
			list[i].Namespace = cmp.Or(of.Namespace, identity.NoNamespace)
		}
	}
	return list
}

// gainsNamespace reports whether the gateways of a source are those of an older one, with a namespace added.
func (s *Service) gainsNamespace(src, old *source) bool {
	return s.identityOf(src.deployment).GainsNamespace(s.identityOf(old.deployment))
}

// passNameLocked lets gateways that have gained a namespace go on under their former name and group.
func (s *Service) passNameLocked(old, next *source) {
	s.holders.Pass(old.Environment, s.identityOf(next.deployment), s.identityOf(old.deployment))
	s.groups.setSuccession(next.deployment, succession{RenamedTo: new(old.deployment)})
	if known := s.groups.seen[old.deployment]; known != nil {
		known.last = time.Now().UTC()
	}
	old.Gateways = next.Gateways
	old.heard = next.heard
	delete(s.sources, next.key())
	for id, one := range maps.Clone(s.others) {
		if one.sourceKey == next.key() {
			one.sourceKey = old.key()
			delete(s.others, id)
			s.others[senderID{id.instance, old.Service}] = one
		}
	}
}

// dropUnqualifiedLocked takes a gateway off the list under its stated name. Version 0.10 has known it by that, and so
// have its first spans.
func (s *Service) dropUnqualifiedLocked(id senderID) {
	stated := senderID{id.instance, s.statedName(id.service)}
	if one := s.others[stated]; one != nil && stated != id && (one.isResumed || one.signals[metrics].IsZero()) {
		delete(s.others, stated)
	}
}
