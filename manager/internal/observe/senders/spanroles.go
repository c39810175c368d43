package senders

import (
	"cmp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// IdentifySpans is Identify for spans. It notes nothing, because only metrics found a group.
func (s *Service) IdentifySpans(o binnacle.Origin, res *wire.ResourceSpans) (dialect.Role, binnacle.Group) {
	if o.Managed {
		return dialect.Node, o.Group
	}
	d := dialect.Conventions
	for i := range res.Scopes {
		d = d.Or(dialect.OfScope(res.Scopes[i].Name))
	}
	stated := meaning.ServiceOf(res.Attrs)
	s.mu.Lock()
	defer s.mu.Unlock()
	role, group := dialect.Declared(s.groupLocked).RoleOf(o, stated.Name, d)
	if role != dialect.Gateway {
		return role, group
	}
	of := deployment{s.nameOfSpansLocked(stated, binnacle.NodeID(res.Names().Instance)), stated.Environment}
	res.Qualified.Service = ""
	if of.Service != stated.Name {
		res.Qualified.Service = of.Service
	}
	if group != "" {
		return role, cmp.Or(s.declaredGroupLocked(of), group)
	}
	return role, s.derivedGroupLocked(of)
}
