package origin

import (
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
)

// This file says at which ports a gateway calls a backend, and who answers there.

// unknownService begins the name that an SDK gives to any service without one.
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

// ServicesAt returns the addresses at which the gateway has called a backend, each with the services that have
// answered there, in order. A backend without a port, as a stock KrakenD counts it, can have several addresses.
func ServicesAt(backend binnacle.BackendID, requests []*Request) map[binnacle.BackendID][]string {
	found := map[binnacle.BackendID][]string{}
	for _, r := range requests {
		for _, c := range r.root.calls {
			address := withPort(c.address, c.url)
			host, _ := address.Split()
			if address == "" || (address != backend && host != string(backend)) {
				continue
			}
			services := found[address]
			hasAnswer := c.callee != nil && !c.isJob && !strings.HasPrefix(c.callee.Service, unknownService)
			if hasAnswer && !slices.Contains(services, c.callee.Service) {
				services = append(services, c.callee.Service)
				slices.Sort(services)
			}
			found[address] = services
		}
	}
	return found
}
