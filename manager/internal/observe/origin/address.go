package origin

import (
	"cmp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// This file says at which ports a gateway calls a backend, and who answers there.

// unknownService stands for the sender of spans without a service.name.
const unknownService = "unknown_service"

// CallAddress returns the host and the port of a call. It returns "" if its span names no host.
func CallAddress(s ptrace.Span) binnacle.BackendID {
	return withPort(addressOf(s), conventions.URL.Text(s.Attributes()))
}

// withPort gives an address without a port that of its URL's scheme.
func withPort(address binnacle.BackendID, url string) binnacle.BackendID {
	const httpPort, httpsPort = 80, 443

	host, port := address.Split()
	switch {
	case host == "", port != 0:
		return address
	case strings.HasPrefix(url, "https:"):
		return binnacle.MakeBackendID(host, httpsPort)
	}
	return binnacle.MakeBackendID(host, httpPort)
}

// setCountedAs notes the backend of some calls, if the span above them names that as its product's counts do.
func setCountedAs(calls []*call, above ptrace.Span) {
	backend := conventions.Attribute{dialect.Traefik.SpanBackend}.Text(above.Attributes())
	for _, c := range calls {
		c.countedAs = cmp.Or(binnacle.BackendID(backend), c.countedAs)
	}
}

func (c *call) fullAddress() binnacle.BackendID {
	return cmp.Or(c.countedAs, withPort(c.address, c.url))
}

// goesTo reports whether a call of the gateway is counted under a backend.
func (c *call) goesTo(backend binnacle.BackendID) bool {
	address := c.fullAddress()
	host, _ := address.Split()
	return address != "" && (address == backend || host == string(backend))
}

// ServicesAt returns the addresses at which the gateway has called a backend, each with the services that have
// answered there, in order. A backend without a port, as a stock KrakenD counts it, can have several addresses.
// A service of Traefik is its own address.
func ServicesAt(backend binnacle.BackendID, requests []*Request) map[binnacle.BackendID][]string {
	found := map[binnacle.BackendID][]string{}
	for _, r := range requests {
		for _, c := range r.root.calls {
			if !c.goesTo(backend) {
				continue
			}
			address := c.fullAddress()
			services := found[address]
			hasAnswer := c.callee != nil && !c.isJob && identity.Service{Name: c.callee.Service}.IsNamed()
			if hasAnswer && !slices.Contains(services, c.callee.Service) {
				services = append(services, c.callee.Service)
				slices.Sort(services)
			}
			found[address] = services
		}
	}
	return found
}
