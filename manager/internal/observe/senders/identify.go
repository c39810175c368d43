package senders

import (
	"cmp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Identify decides the role and the group of the sender of a resource. All stores take them from here.
func (s *Service) Identify(o binnacle.Origin, res *wire.Resource) (dialect.Role, binnacle.Group) {
	if o.Managed {
		return dialect.Node, o.Group
	}
	d := meaning.DialectOf(res)
	of := deploymentOf(res.Attrs)
	s.mu.Lock()
	defer s.mu.Unlock()
	if res.Points() == 0 && s.isGatewayServiceLocked(of.Service) {
		d = idleGateway
	}
	role, group := dialect.Declared(s.groupLocked).RoleOf(o, of.Service, d)
	if role != dialect.Gateway {
		return role, group
	}
	if isDeclared := group != ""; isDeclared {
		s.noteDeclaredLocked(of)
		return role, cmp.Or(s.declaredGroupLocked(of), group) // The declaration can end at any moment.
	}
	id, _ := res.Attrs.Get("service.instance.id")
	s.noteDeploymentLocked(of, binnacle.NodeID(id.View()))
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
