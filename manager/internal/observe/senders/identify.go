package senders

import (
	"cmp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Identify decides the role and the group of the sender of a resource, and qualifies the service of a gateway if
// another has its name. All stores take these from here.
func (s *Service) Identify(o binnacle.Origin, res *wire.Resource) (dialect.Role, binnacle.Group) {
	if o.Managed {
		return dialect.Node, o.Group
	}
	d := meaning.DialectOf(res)
	stated := meaning.ServiceOf(res.Attrs)
	s.mu.Lock()
	defer s.mu.Unlock()
	if res.Points() == 0 && s.isGatewayServiceLocked(stated.Name) {
		d = idleGateway
	}
	role, group := dialect.Declared(s.groupLocked).RoleOf(o, stated.Name, d)
	if role != dialect.Gateway {
		return role, group
	}
	of := deployment{s.holders.Claim(stated.Environment, stated), stated.Environment}
	if of.Service != stated.Name {
		res.Qualified.Service = of.Service
	}
	if isDeclared := group != ""; isDeclared {
		s.noteDeclaredLocked(of)
		return role, cmp.Or(s.declaredGroupLocked(of), group) // The declaration can end at any moment.
	}
	s.noteDeploymentLocked(of, binnacle.NodeID(res.Names().Instance))
	return role, s.derivedGroupLocked(of)
}

// idleGateway is the dialect of a gateway that has not shown its product. The exports of a KrakenD have no
// scope until its first request.
var idleGateway = &dialect.Dialect{Native: true}

// isGatewayServiceLocked reports whether undeclared gateways have had a service name.
func (s *Service) isGatewayServiceLocked(service string) bool {
	for d := range s.groups.seen {
		if d.Service == service {
			return true
		}
	}
	return false
}
